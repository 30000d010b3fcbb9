// Package lvs has only tests. They check load balancing on real kernels, with a cluster of two directors and
// two web servers, the unchanged files of conf/examples/lvs-*, and a client that is not a member. Directors
// lose their power under load, web servers die, hang or answer wrongly, systoled is killed, and the
// configuration is loaded a thousand times. FULLNAT has a fifth machine, a router. Other tests import the
// configurations of keepalived, ldirectord, ipvsadm, Piranha and Heartbeat in testdata, which must then work.
// All run behind ufw, and TestFirewalls also tries firewalld.
// "make lab RUN=lvs" runs them and prints the results.
//
// With SYSTOLE_LONG=1 they send many more requests.
package lvs
