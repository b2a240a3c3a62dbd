package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
)

const requestTimeout = 5 * time.Second // a request to the library needs a deadline

// untilResult passes its deadline on, but never ends. A call with it returns only when the library has a result.
type untilResult struct{ context.Context }

func (untilResult) Done() <-chan struct{} { return nil }

var errMismatch = errors.New("the value differs")

// After these errors, a request is not in the log, or the library has skipped its entry.
var refusals = []error{
	dragonboat.ErrShardNotReady, dragonboat.ErrShardNotFound, dragonboat.ErrSystemBusy, dragonboat.ErrRejected,
}

type service struct {
	host       *dragonboat.NodeHost
	id         uint64
	localReads bool
	state      *machine
	membership atomic.Pointer[dragonboat.Membership] // the last one that this node has read
	unanswered atomic.Int64                          // reads and writes that wait for the library
}

// handler returns the body of the answer: nil, a string, or a value to send as JSON.
type handler func(*http.Request) (any, error)

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	body, err := h(r.WithContext(ctx))
	if err != nil {
		w.WriteHeader(statusOf(err))
		io.WriteString(w, err.Error())
	} else if text, isText := body.(string); isText {
		io.WriteString(w, text)
	} else if body != nil {
		json.NewEncoder(w).Encode(body)
	}
}

func statusOf(err error) int {
	if errors.Is(err, errMismatch) {
		return http.StatusPreconditionFailed
	}
	for _, refusal := range refusals {
		if errors.Is(err, refusal) {
			return http.StatusServiceUnavailable
		}
	}
	return http.StatusInternalServerError
}

func (s *service) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /key", handler(s.get))
	mux.Handle("PUT /key", handler(s.put))
	mux.Handle("GET /status", handler(s.status))
	mux.Handle("GET /members", handler(s.members))
	mux.Handle("POST /join", withID(s.join))
	mux.Handle("POST /remove", withID(s.remove))
	mux.Handle("POST /transfer", withID(s.transfer))
	mux.Handle("POST /snapshot", handler(s.snapshot))
	return mux
}

func withID(serve func(*http.Request, uint64) error) handler {
	return func(r *http.Request) (any, error) {
		id, err := strconv.ParseUint(r.URL.Query().Get("id"), 10, 64)
		if err != nil {
			return nil, err
		}
		return nil, serve(r, id)
	}
}

func (s *service) get(r *http.Request) (any, error) {
	if s.localReads {
		return s.host.StaleRead(shard, r.URL.Query().Get("name"))
	}
	s.unanswered.Add(1)
	defer s.unanswered.Add(-1)
	return s.host.SyncRead(untilResult{r.Context()}, shard, r.URL.Query().Get("name"))
}

func (s *service) put(r *http.Request) (any, error) {
	value, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	entry, _ := json.Marshal(change{r.URL.Query().Get("name"), string(value), r.URL.Query()["old"]})
	s.unanswered.Add(1)
	defer s.unanswered.Add(-1)
	result, err := s.host.SyncPropose(untilResult{r.Context()}, s.host.GetNoOPSession(shard), entry)
	if result.Value == mismatch {
		return nil, errMismatch
	}
	return nil, err
}

func role(id, leader uint64) string {
	if id == leader {
		return "leader"
	}
	return "follower"
}

// status lacks the vote and the commit index, because the library does not publish their current values.
func (s *service) status(*http.Request) (any, error) {
	leader, term, _, err := s.host.GetLeaderID(shard)
	if err != nil {
		return nil, err
	}
	entries, err := s.host.GetLogReader(shard)
	if err != nil || term == 0 {
		return nil, dragonboat.ErrShardNotReady
	}

	state := s.state.report()
	appliedTerm, _ := entries.Term(state.Applied) // 0 if the entry has been compacted
	_, last := entries.GetRange()
	status := map[string]any{
		"role": role(s.id, leader), "leader": leader, "term": term, "last": last,
		"applied": state.Applied, "applied_term": appliedTerm, "hash": state.Hash,
		"snapshots_installed": state.installed, "unanswered": s.unanswered.Load(),
	}
	// The members are read last, so that they are not older than the role or the applied index.
	if index, voters := s.voters(); index > 0 && !state.restored {
		status["members"] = map[string]any{"index": index, "voters": voters}
	}
	return status, nil
}

// voters returns the last configuration that this node has applied, or the index 0. It lacks the learners.
func (s *service) voters() (index uint64, ids []uint64) {
	shards := s.host.GetNodeHostInfo(dragonboat.NodeHostInfoOption{SkipLogInfo: true}).ShardInfoList
	if len(shards) == 0 {
		return 0, nil
	}
	return shards[0].ConfigChangeIndex, slices.Sorted(maps.Keys(shards[0].Replicas))
}

// members asks the library only after a change. Its answer takes a round of heartbeats, and harrow asks all the time.
func (s *service) members(r *http.Request) (any, error) {
	index, _ := s.voters()
	known := s.membership.Load()
	if known == nil || index == 0 || known.ConfigChangeID < index {
		var err error
		if known, err = s.host.SyncGetShardMembership(r.Context(), shard); err != nil {
			return nil, err
		}
		s.membership.Store(known)
	}

	var list []map[string]any
	add := func(addresses map[uint64]string, learner bool) {
		for id, address := range addresses {
			address = strings.TrimSuffix(address, raftPort)
			list = append(list, map[string]any{"id": id, "address": address, "learner": learner})
		}
	}
	add(known.Nodes, false)
	add(known.NonVotings, true)
	return map[string]any{"members": list, "index": known.ConfigChangeID}, nil
}

func (s *service) join(r *http.Request, id uint64) error {
	add := s.host.SyncRequestAddReplica
	if r.URL.Query().Get("learner") == "true" {
		add = s.host.SyncRequestAddNonVoting
	}
	return add(r.Context(), shard, id, r.URL.Query().Get("address")+raftPort, 0)
}

func (s *service) remove(r *http.Request, id uint64) error {
	return s.host.SyncRequestDeleteReplica(r.Context(), shard, id, 0)
}

func (s *service) transfer(_ *http.Request, id uint64) error {
	return s.host.RequestLeaderTransfer(shard, id)
}

func (s *service) snapshot(r *http.Request) (any, error) {
	keepOneEntry := dragonboat.SnapshotOption{OverrideCompactionOverhead: true, CompactionOverhead: 1}
	_, err := s.host.SyncRequestSnapshot(r.Context(), shard, keepOneEntry)
	return nil, err
}
