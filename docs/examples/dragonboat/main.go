// dragonboat-kv is a key-value service around dragonboat. It speaks the protocol of harrow's guide "Test your Raft".
package main

import (
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	sm "github.com/lni/dragonboat/v4/statemachine"
)

const (
	raftPort, httpPort = ":7000", ":8080"
	shard              = 1
	ticksPerElection   = 10 // a leader sends a heartbeat in each tick
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func number(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 64)
	check(err)
	return n
}

func initialMembers() map[uint64]string {
	members := map[uint64]string{}
	for _, peer := range strings.Split(os.Getenv("PEERS"), ",") {
		if id, address, found := strings.Cut(peer, "="); found {
			members[number(id)] = address + raftPort
		}
	}
	return members
}

// newHost uses the default log store, Pebble. The default numbers of stores and workers are meant for many shards.
func newHost(address string, listener raftio.IRaftEventListener) *dragonboat.NodeHost {
	store := config.GetTinyMemLogDBConfig()
	store.Shards = 1
	workers := config.EngineConfig{ExecShards: 1, CommitShards: 1, ApplyShards: 1, SnapshotShards: 2, CloseShards: 1}
	host, err := dragonboat.NewNodeHost(config.NodeHostConfig{
		NodeHostDir:       "raft",
		RaftAddress:       address + raftPort,
		RTTMillisecond:    max(1, number(os.Getenv("ELECTION_MS"))/ticksPerElection),
		Expert:            config.ExpertConfig{LogDB: store, Engine: workers},
		RaftEventListener: listener,
	})
	check(err)
	return host
}

func main() {
	address, members, snapshots := os.Getenv("ADDRESS"), initialMembers(), number(os.Getenv("SNAPSHOTS"))
	state := &machine{Values: map[string]string{}}
	s := &service{
		host:       newHost(address, state),
		id:         number(os.Getenv("ID")),
		localReads: os.Getenv("READS") == "local",
		state:      state,
	}

	joins := len(members) == 0
	check(s.host.StartReplica(members, joins, func(_, _ uint64) sm.IStateMachine { return s.state }, config.Config{
		ShardID:            shard,
		ReplicaID:          s.id,
		ElectionRTT:        ticksPerElection,
		HeartbeatRTT:       1,
		CheckQuorum:        true,
		PreVote:            true,
		SnapshotEntries:    snapshots,
		CompactionOverhead: snapshots,
		IsNonVoting:        joins, // after a restart, the node finds its promotion in its log or snapshot
		WaitReady:          true,
	}))
	check(http.ListenAndServe(address+httpPort, s.routes()))
}
