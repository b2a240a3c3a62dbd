-- openraft in the service of this directory. Build it first; see README.md.
return require "lib.raft_service" {
  doc = "openraft in a small key-value service",
  command = { "./target/debug/openraft-kv" },
  offers = { "members", "learners", "demotion", "transfer", "snapshot" },
  rules = { "raft", "-voter_elected" }, -- openraft lets a learner lead if the leader hands over to it
  coverage = { include = { "openraft*" } },
  settings = { prevote = { false, vary = { true } } },
}
