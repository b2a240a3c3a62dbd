// raft-kv is a key-value service that embeds hashicorp/raft with BoltDB. It is the server of the target hashicorp-raft;
// docs/reference/targets.md says how to build it.
//
//	GET /key?name=K   the value, or an empty body
//	PUT /key?name=K   stores the body. With &old=V, only if the value is V; else the status is 412
//	POST /join?address=A   adds a voter, or promotes a learner. Optional: &id=I (default: A), &learner=true
//	POST /demote?id=I      turns a voter into a learner
//	POST /remove?id=I      removes a member
//	POST /transfer?address=A   hands the leadership over
//	GET /members      the committed members, and an index at which they were the members
//	GET /status       the library's statistics
//
// Status 503 means that the request had no effect, and 500 that its outcome is unknown.
package main

import (
	"encoding/json"
	"flag"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"reflect"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb"
)

const raftPort, httpPort = ":7000", ":8080"

var (
	address   = flag.String("address", "", "the IP address of this node")
	join      = flag.String("join", "", "the IP address of the first node; without it, this node is the first")
	id        = flag.String("id", "", "the id of a node that starts empty, and waits until somebody adds it")
	reads     = flag.String("reads", "barrier", "barrier: a read waits for an entry of the log; local: it does not")
	election  = flag.Duration("election", time.Second, "the election timeout")
	snapshots = flag.Uint64("snapshots", 8192, "the entries between two snapshots")
)

type change struct {
	Key, Value string
	Old        []string // empty, or the expected value
}

// machine is the replicated state.
type machine struct {
	lock   sync.Mutex
	values map[string]string
}

func (m *machine) Apply(entry *raft.Log) interface{} {
	var c change
	check(json.Unmarshal(entry.Data, &c))
	m.lock.Lock()
	defer m.lock.Unlock()
	matches := len(c.Old) == 0 || c.Old[0] == m.values[c.Key]
	if matches {
		m.values[c.Key] = c.Value
	}
	return matches
}

func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.lock.Lock()
	defer m.lock.Unlock()
	data, err := json.Marshal(m.values)
	return image(data), err
}

func (m *machine) Restore(from io.ReadCloser) error {
	m.lock.Lock()
	defer m.lock.Unlock()
	m.values = map[string]string{}
	return json.NewDecoder(from).Decode(&m.values)
}

type image []byte

func (image) Release() {}

func (i image) Persist(to raft.SnapshotSink) error {
	_, err := to.Write(i) // the library cancels or closes the sink
	return err
}

type service struct {
	machine
	raft *raft.Raft
	id   raft.ServerID
}

func refuse(w http.ResponseWriter, err error, status int) {
	w.WriteHeader(status)
	io.WriteString(w, err.Error())
}

// succeeded waits for the future, and answers the request if it failed.
func succeeded(w http.ResponseWriter, future raft.Future) bool {
	err := future.Error()
	if err == raft.ErrNotLeader || err == raft.ErrEnqueueTimeout {
		refuse(w, err, http.StatusServiceUnavailable)
	} else if err != nil {
		refuse(w, err, http.StatusInternalServerError)
	}
	return err == nil
}

func (s *service) get(w http.ResponseWriter, r *http.Request) {
	if *reads == "local" || succeeded(w, s.raft.Barrier(time.Second)) {
		s.lock.Lock()
		value := s.values[r.URL.Query().Get("name")]
		s.lock.Unlock()
		io.WriteString(w, value)
	}
}

func (s *service) put(w http.ResponseWriter, r *http.Request) {
	value, err := io.ReadAll(r.Body)
	if err != nil {
		refuse(w, err, http.StatusServiceUnavailable)
		return
	}
	entry, _ := json.Marshal(change{r.URL.Query().Get("name"), string(value), r.URL.Query()["old"]})
	if future := s.raft.Apply(entry, time.Second); succeeded(w, future) && future.Response() == false {
		w.WriteHeader(http.StatusPreconditionFailed)
	}
}

func (s *service) add(w http.ResponseWriter, r *http.Request) {
	query, add := r.URL.Query(), s.raft.AddVoter
	if query.Get("id") == "" {
		query.Set("id", query.Get("address"))
	}
	if query.Get("learner") == "true" {
		add = s.raft.AddNonvoter
	}
	succeeded(w, add(raft.ServerID(query.Get("id")), raft.ServerAddress(query.Get("address")+raftPort), 0, time.Second))
}

// demote hands over the leadership first, because the library shuts a leader down when it loses its vote.
func (s *service) demote(w http.ResponseWriter, id raft.ServerID) {
	if id != s.id {
		succeeded(w, s.raft.DemoteVoter(id, 0, time.Second))
		return
	}
	s.raft.LeadershipTransfer()
	refuse(w, raft.ErrNotLeader, http.StatusServiceUnavailable)
}

// members waits until the present log is applied, because the library also returns a configuration that is not
// committed.
func (s *service) members(w http.ResponseWriter) {
	before := s.raft.GetConfiguration()
	if !succeeded(w, before) {
		return
	}
	last := s.raft.LastIndex()
	for tries := 0; s.raft.AppliedIndex() < last && tries < 10; tries++ {
		time.Sleep(20 * time.Millisecond)
	}
	index, after := s.raft.AppliedIndex(), s.raft.GetConfiguration()
	if index < last || after.Error() != nil || !reflect.DeepEqual(before.Configuration(), after.Configuration()) {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	json.NewEncoder(w).Encode(map[string]interface{}{"Servers": before.Configuration().Servers, "Index": index})
}

func (s *service) transfer(w http.ResponseWriter, address string) {
	future := s.raft.GetConfiguration()
	if !succeeded(w, future) {
		return
	}
	for _, server := range future.Configuration().Servers {
		if string(server.Address) == address+raftPort {
			succeeded(w, s.raft.LeadershipTransferToServer(server.ID, server.Address))
		}
	}
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.Method + " " + r.URL.Path {
	case "GET /key":
		s.get(w, r)
	case "PUT /key":
		s.put(w, r)
	case "POST /join":
		s.add(w, r)
	case "POST /demote":
		s.demote(w, raft.ServerID(r.URL.Query().Get("id")))
	case "POST /remove":
		succeeded(w, s.raft.RemoveServer(raft.ServerID(r.URL.Query().Get("id")), 0, time.Second))
	case "POST /transfer":
		s.transfer(w, r.URL.Query().Get("address"))
	case "GET /members":
		s.members(w)
	case "GET /status":
		status := s.raft.Stats()
		status["leader"] = string(s.raft.Leader())
		json.NewEncoder(w).Encode(status)
	default:
		http.NotFound(w, r)
	}
}

// leaderKnownTo returns the IP address of the leader as a node knows it, or else that of the node.
func leaderKnownTo(client *http.Client, node string) string {
	var status struct{ Leader string }
	if answer, err := client.Get("http://" + node + httpPort + "/status"); err == nil {
		json.NewDecoder(answer.Body).Decode(&status)
		answer.Body.Close()
	}
	if host, _, err := net.SplitHostPort(status.Leader); err == nil {
		return host
	}
	return node
}

// askToJoin asks until this node has heard from a leader. The first node may have lost the leadership already.
func (s *service) askToJoin() {
	client := http.Client{Timeout: 2 * time.Second}
	for ; s.raft.Leader() == ""; time.Sleep(200 * time.Millisecond) {
		leader := leaderKnownTo(&client, *join)
		if answer, err := client.Post("http://"+leader+httpPort+"/join?address="+*address, "", nil); err == nil {
			answer.Body.Close()
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	flag.Parse()
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(*address)
	if *id != "" {
		config.LocalID = raft.ServerID(*id)
	}
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = *election, *election, *election/2
	config.SnapshotThreshold, config.TrailingLogs, config.SnapshotInterval = *snapshots, *snapshots, time.Second

	store, err := boltdb.NewBoltStore("raft.db")
	check(err)
	images, err := raft.NewFileSnapshotStore(".", 2, os.Stderr)
	check(err)
	directory, err := os.Open(".")
	check(err)
	check(directory.Sync()) // BoltDB does not, so a power loss could take the whole new file
	transport, err := raft.NewTCPTransport(*address+raftPort, nil, 3, 2*time.Second, os.Stderr)
	check(err)
	restarted, err := raft.HasExistingState(store, store, images)
	check(err)

	s := &service{machine: machine{values: map[string]string{}}, id: config.LocalID}
	s.raft, err = raft.NewRaft(config, &s.machine, store, store, images, transport)
	check(err)
	if !restarted && *join != "" { // after a restart, the node may have been removed
		go s.askToJoin()
	} else if !restarted && *id == "" {
		alone := []raft.Server{{ID: config.LocalID, Address: transport.LocalAddr()}}
		check(s.raft.BootstrapCluster(raft.Configuration{Servers: alone}).Error())
	}
	check(http.ListenAndServe(*address+httpPort, s))
}
