function connect() {
  throw new Error("connection refused"); // after the timeout
}
connect();
