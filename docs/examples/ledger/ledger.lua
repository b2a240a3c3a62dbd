-- A ledger on PostgreSQL. Ledger.java is the application's code, and also answers `ready` and `setup`.
local function bin(name) return assert(os.find("/usr/lib/postgresql/*/bin/" .. name), "install PostgreSQL") end

return {
  doc = "a ledger on PostgreSQL, through JDBC",
  settings = { locking = { "none", "for-update" }, driver = "/usr/share/java/postgresql.jar" },
  sizes = { 1 },
  shape = { leaders = "none", serves = "all" },
  slow_start = true,
  user = true, -- PostgreSQL refuses to run as root

  prepare = function()
    return { commands = { { bin "initdb", "-D", "data", "-U", "ledger", "-A", "trust", "--no-locale", "-EUTF8" } } }
  end,
  node = function(_, node)
    return {
      argv = { bin "postgres", "-D", "data", "--listen_addresses=" .. node.address, "--unix_socket_directories=",
        "--hba_file=" .. node.folder .. "/hba.conf", "--shared_buffers=16MB" },
      files = { ["hba.conf"] = "host all all all trust\n" },
      stop_signal = "SIGINT",
    }
  end,

  client = function(cluster)
    local classes = cluster.here .. "/classes:" .. cluster.settings.driver
    return { shared = true, argv = { "java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData",
      "-Xmx256m", "-Djava.net.preferIPv4Stack=true", "-cp", classes, "Ledger", cluster.settings.locking } }
  end,
  ready = "client",
  setup = "client",
  operations = { "transfer", "audit" },
}
