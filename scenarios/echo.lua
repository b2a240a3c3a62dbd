-- The first test of a node program: it reads requests, and writes replies.
return maelstrom.scenario {
  doc = "A node program answers each request with the value that it got.",
  needs = "maelstrom",
  workload = maelstrom.echo(maelstrom.params()),
  checks = { check "echo" },
}
