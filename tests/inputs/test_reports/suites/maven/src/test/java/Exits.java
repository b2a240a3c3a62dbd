public class Exits {
    @org.junit.Test public void exits() { System.exit(3); }
}
