-- The target file for Apache Ratis. README.md has the command that builds the service.
return require "lib.raft_service" {
  doc = "Apache Ratis in a key-value service",
  command = { "./jvm", "-Dsun.net.httpserver.nodelay=true", "-Dorg.slf4j.simpleLogger.logFile=System.out", "Service" },
  slow_start = true,
  offers = { "members", "learners", "transfer", "snapshot" },
  settings = {
    segment_size = { "4KB", vary = { "1KB" } },
    kept_entries = { 0, vary = { 10, 100 } }, -- a purge leaves this many at the end of the log
    snapshot_chunk = { "16MB", vary = { "128B" } },
    log_queue = { 4096, vary = { 4 } }, -- the tasks that can wait for the thread that writes the log
  },
  -- Ratis logs many exceptions and goes on. It also throws IllegalStateException in harmless races, as when it closes.
  logs = { failures = {
    "^java%.lang%.NullPointerException",
    "^java%.lang%.%a*IndexOutOfBoundsException",
    "^java%.util%.ConcurrentModificationException",
    "^java%.lang%.IllegalStateException: .*[Ii]ndex", -- assertions about the order of the log
    "^java%.lang%.IllegalStateException: .*gap ",
    "^java%.lang%.IllegalStateException: .*Thread%[", -- assertions about who may run
    "^[%w.]+InvalidProtocolBufferException", -- Ratis cannot parse what it has written
  } },
  timeouts = function(cluster) -- Ratis derives the heartbeat interval from the election timeout
    local election = cluster.election_timeout or 0.5
    return election, election / 2
  end,
}
