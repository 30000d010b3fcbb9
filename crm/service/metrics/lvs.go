package metrics

// Director is the state of one IPVS director's process on the answering node.
type Director struct {
	Resource string
	Active   bool // it forwards; else it is a standby
	Services []Service
}

// Service is one virtual service of a director.
type Service struct {
	Name    string // "tcp 192.0.2.10:80"
	Quorum  bool
	Servers []RealServer
}

// RealServer is a server behind a virtual service.
type RealServer struct {
	Name, Node       string // "10.0.0.11:80", and the cluster's node it is on, if any
	Up               bool   // its checks pass
	Weight           int    // in the kernel's table
	Active, Inactive uint32 // connections
}

var (
	directorActive = gauge("systole_director_active", "Whether a director on this node is forwarding traffic. A standby director forwards no traffic.", "resource")
	serviceQuorum  = gauge("systole_virtual_service_quorum", "Whether enough real servers of a virtual service are up.", "resource", "service")
	serverUp       = gauge("systole_real_server_up", "Whether a real server is passing its health checks.", "resource", "service", "server", "node")
	serverWeight   = gauge("systole_real_server_weight", "The weight of a real server in the kernel's table; a server with weight 0 gets no new connections.", "resource", "service", "server", "node")
	connections    = gauge("systole_real_server_connections", "The number of connections to a real server.", "resource", "service", "server", "node", "state")
)

func directors(out *series, all []Director) {
	for _, d := range all {
		out.add(directorActive, boolValue(d.Active), d.Resource)
		for _, v := range d.Services {
			out.add(serviceQuorum, boolValue(v.Quorum), d.Resource, v.Name)
			for _, s := range v.Servers {
				out.add(serverUp, boolValue(s.Up), d.Resource, v.Name, s.Name, s.Node)
				out.add(serverWeight, float64(s.Weight), d.Resource, v.Name, s.Name, s.Node)
				out.add(connections, float64(s.Active), d.Resource, v.Name, s.Name, s.Node, "active")
				out.add(connections, float64(s.Inactive), d.Resource, v.Name, s.Name, s.Node, "inactive")
			}
		}
	}
}
