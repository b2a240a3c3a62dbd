-- Redis's own code, without the libraries that are linked into it: Lua with its modules, hiredis, HdrHistogram and
-- jemalloc. The names of functions serve where there are no debug files.
return {
  exclude = {
    "?(*/)deps/*",
    "lua@(_|L_|open_)*", "@(mp|strbuf|fpconv|hdr|hi|je)_*", "hiredis*",
    "?(__)redis?(v)@(Append|Async|Buffer|Check|Command|Connect|Context|Format|Free|GetReply|Net|Reader|Reconnect)*",
  },
}
