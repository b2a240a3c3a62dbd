-- Apache Kafka with KRaft. Each node is a broker and a controller. Client.java performs the operations.
-- luacheck: read globals tcp
local CLUSTER_ID = "aGFycm93LWthZmthLTAwMQ" -- any 16 bytes in Base64
-- Runs a command, and stops it again and again, as long garbage collections would.
local PAUSES = [[while sleep 0.9 && kill -STOP $$; do sleep 1.2; kill -CONT $$; done & exec "$@"]]

local function java(cluster, log_level, ...)
  return { cluster.here .. "/jvm", "-Dorg.slf4j.simpleLogger.defaultLogLevel=" .. log_level, ... }
end

local function each_node(cluster, pattern)
  local parts = {}
  for i, node in ipairs(cluster.nodes) do parts[i] = pattern:gsub("%$(%a+)", node) end
  return table.concat(parts, ",")
end

local PROPERTIES = [[
process.roles=broker,controller
node.id=%d
listeners=PLAINTEXT://%s:9092,CONTROLLER://%s:9093
controller.listener.names=CONTROLLER
controller.quorum.voters=%s
log.dirs=data

# By default, Kafka does not flush, so a power loss of all replicas may lose acknowledged messages.
log.flush.interval.messages=1
default.replication.factor=3
min.insync.replicas=2

# Short timeouts, so that a short run has whole failovers.
broker.heartbeat.interval.ms=250
broker.session.timeout.ms=1000
replica.lag.time.max.ms=2000
replica.socket.timeout.ms=2000
replica.fetch.backoff.ms=200
request.timeout.ms=2000
socket.connection.setup.timeout.ms=1000
socket.connection.setup.timeout.max.ms=2000
controller.quorum.election.timeout.ms=500
controller.quorum.election.backoff.max.ms=500
controller.quorum.fetch.timeout.ms=1000
controller.quorum.request.timeout.ms=1000
transaction.abort.timed.out.transaction.cleanup.interval.ms=1000

# Few partitions and threads, small files and buffers, and a dense index save CPU time.
transaction.state.log.num.partitions=2
offsets.topic.num.partitions=1
num.network.threads=1
num.io.threads=2
background.threads=2
log.index.size.max.bytes=65536
log.index.interval.bytes=64
log.cleaner.dedupe.buffer.size=2097152
metric.reporters=
]]

local function files(cluster, node)
  local voters = each_node(cluster, "$id@$address:9093")
  return { ["server.properties"] = PROPERTIES:format(node.id, node.address, node.address, voters) }
end

return {
  doc = "Apache Kafka with KRaft, through its Java client",
  settings = { acks = { "all", "1" }, client_pauses = false },
  sizes = { 3 },
  shape = { leaders = "none", serves = "any" }, -- each partition has its own leader, which the driver finds
  timeouts = function() return 1, 0.25 end,
  failover = 10,
  recovery = 20,
  slow_start = true,

  prepare = function(cluster, node)
    local format = java(cluster, "warn", "kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c",
      "server.properties")
    return { files = files(cluster, node), commands = { format } }
  end,
  node = function(cluster, node)
    return { argv = java(cluster, "warn", "kafka.Kafka", "server.properties"), files = files(cluster, node) }
  end,
  -- A broker accepts connections early, but answers only once it has caught up. This is the request ApiVersions.
  ready = function(_, node)
    local connection = tcp.connect(node.address, 9092)
    if not connection then return false end
    connection:send(string.pack(">s4", string.pack(">i2 i2 i4 s2", 18, 0, 1, "ready")))
    local answer = connection:receive(4)
    connection:close()
    return answer ~= nil
  end,

  client = function(cluster)
    local brokers = each_node(cluster, "$address:9092")
    local argv = java(cluster, "error", "Client", brokers, cluster.settings.acks)
    if cluster.settings.client_pauses then argv = { "sh", "-c", PAUSES, "sh", table.unpack(argv) } end
    return { shared = true, argv = argv }
  end,
  setup = "client",
  operations = { "send", "send-all", "poll" },
}
