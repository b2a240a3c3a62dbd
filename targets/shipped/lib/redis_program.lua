-- Returns the name of the "server" or "sentinel" of Redis or Valkey, whichever has its server first in PATH.
return function(role)
  local _, server = os.find("redis-server", "valkey-server")
  return (server == "valkey-server" and "valkey-" or "redis-") .. role
end
