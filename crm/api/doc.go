// Package api is the daemon's HTTP API, with JSON bodies. Tools use it on the local socket, and nodes on the node port.
//
// It is the only package that other Go programs may import. It has the types of requests and answers, and a [Client]; the daemon's
// side is crm/service/apiserver. Scripts read the types ("-o json"), so their fields must never change their meaning.
package api

// Socket is where the daemon listens by default. The environment variable SocketEnv or the option --socket can
// name another socket.
const (
	Socket    = "/run/systole/api.sock"
	SocketEnv = "SYSTOLE_SOCKET"
	UserEnv   = "CIB_user"       // root asks in the name of this user
	CallerEnv = "SYSTOLE_CALLER" // the daemon sets it for the programs of alerts: [Peer.Caller]
)

// Paths of the requests. Anything below PathCluster is answered by crm/service/cluster.
const (
	PathCIB            = "/v1/cib"           // GET ?local=&status=: CIBReply. POST Proposal: ProposeReply
	PathStatus         = "/v1/status"        // GET: Status
	PathHealth         = "/v1/health"        // GET: the verdict, with its problems, forecast and conditions
	PathInquiry        = "/v1/inquiry"       // POST: a question of crm/service/inquiry, for crm only
	PathFailover       = "/v1/failover"      // GET ?plain=: the failover forecast
	PathProblems       = "/v1/problems"      // GET: []problem.Problem, the worst first
	PathWatch          = "/v1/watch"         // GET ?after=INDEX: JSON lines of Event
	PathSettle         = "/v1/settle"        // GET ?timeout=DURATION: Settled
	PathAttrs          = "/v1/attrs"         // GET ?node=&name=: []Attr. POST AttrUpdate
	PathResource       = "/v1/resource"      // POST ResourceRequest: ResourceReply
	PathForce          = "/v1/force"         // POST ForceRequest: ForceReply
	PathAgents         = "/v1/agents"        // GET ?class=&provider=: []string of agent types
	PathAgentMeta      = "/v1/agents/meta"   // GET ?agent=ocf:heartbeat:Dummy: the metadata XML
	PathFence          = "/v1/fence"         // POST FenceRequest: FenceEvent
	PathFenceConfirm   = "/v1/fence/confirm" // POST FenceRequest: nothing
	PathFenceHistory   = "/v1/fence/history" // GET ?target=: []FenceEvent. DELETE ?target=
	PathFenceDevices   = "/v1/fence/devices" // GET ?target=: []FenceDevice
	PathDirectors      = "/v1/directors"     // GET: the IPVS directors of each node
	PathTiming         = "/v1/timing"        // GET: Timing
	PathHistory        = "/v1/history"       // GET: []Change
	PathHistoryVersion = "/v1/history/show"  // GET ?version=: CIBReply
	PathEvents         = "/v1/events"        // GET ?since=&until=&node=&resource=&after=&last=: []HistoryEvent; &follow=true: JSON lines, as they happen
	PathTransition     = "/v1/transition"    // GET: the running or last graph as pacemaker XML
	PathInputs         = "/v1/inputs"        // GET: []InputFile; ?name=: the file
	PathCluster        = "/v1/cluster/"      // crm/service/cluster: token, join, leave, remove, keys, backup
	PathMetrics        = "/metrics"          // GET: Prometheus text
)
