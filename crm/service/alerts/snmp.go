package alerts

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/gosnmp/gosnmp"
	"golang.org/x/sys/unix"

	"systole/crm/config/cib"
)

const (
	// defaultOID is Net-SNMP's subtree for local use. This project has no enterprise number.
	defaultOID = "1.3.6.1.4.1.8072.9999.9999"

	sysUpTime   = "1.3.6.1.2.1.1.3.0"
	snmpTrapOID = "1.3.6.1.6.3.1.1.4.1.0"

	// maxValue is the longest DisplayString, in bytes. With that limit, all values fit into one datagram.
	maxValue = 255
	// maxParts is the most numbers that an OID may have (RFC 2578, 3.5). Two are appended to the configured OID.
	maxParts = 128
	// informTimeout is how long an inform waits for its acknowledgment before it is sent again.
	informTimeout = 2 * time.Second
	informRetries = 2
)

// varbindNames are the values of a notification; the first has the OID suffix 1. Receivers rely on the order: only append.
var varbindNames = []string{"text", "failed", "cluster", "kind", "node", "desc", "rsc", "task", "rc", "attribute_name", "attribute_value", "service", "server"}

func validSNMP(t Target) error {
	if _, _, err := receiver(t); err != nil {
		return err
	}
	if _, err := baseOID(t); err != nil {
		return err
	}
	_, err := wantsInform(t)
	return err
}

func receiver(t Target) (host string, port uint16, err error) {
	host, number, err := hostPort(t.Recipient, "162")
	if err == nil {
		var n uint64
		n, err = strconv.ParseUint(number, 10, 16)
		port = uint16(n)
	}
	if err != nil || host == "" || port == 0 || strings.ContainsAny(host, " /") {
		return "", 0, fmt.Errorf("invalid address %q: expected HOST or HOST:PORT, such as 192.0.2.9", t.Recipient)
	}
	return host, port, nil
}

// baseOID returns the validated OID under which the notification and its values are numbered.
func baseOID(t Target) (string, error) {
	given := cmp.Or(t.Params["oid"], defaultOID)
	parts := strings.Split(strings.TrimPrefix(given, "."), ".")
	valid := len(parts) >= 2 && len(parts) <= maxParts-2
	for i, p := range parts {
		n, err := strconv.ParseUint(p, 10, 32)
		// In an OID, the first number is at most 2, and the second is below 40.
		tooLarge := i == 0 && n > 2 || i == 1 && n >= 40
		valid = valid && err == nil && !tooLarge
	}
	if !valid {
		return "", fmt.Errorf("oid=%q is not a valid object identifier; use one such as %s", given, defaultOID)
	}
	return strings.Join(parts, "."), nil
}

// wantsInform reports whether the alert asks for an acknowledged inform instead of a trap.
func wantsInform(t Target) (bool, error) {
	value := t.Params["inform"]
	if value == "" {
		return false, nil
	}
	on, valid := cib.ParseBool(value)
	if !valid {
		return false, fmt.Errorf("inform=%s: use \"yes\" to request an acknowledgment, or \"no\"", value)
	}
	return on, nil
}

// sendTrap delivers an "snmp" alert as an SNMPv2c trap or inform. The loss of a trap goes unnoticed.
func sendTrap(ctx context.Context, c Call) error {
	host, port, err := receiver(c.Target)
	if err != nil {
		return err
	}
	oid, err := baseOID(c.Target)
	if err != nil {
		return err
	}
	inform, err := wantsInform(c.Target)
	if err != nil {
		return err
	}
	s := &gosnmp.GoSNMP{
		Context: ctx, Target: host, Port: port, Version: gosnmp.Version2c, Community: cmp.Or(c.Params["community"], "public"),
		Timeout: informTimeout, Retries: informRetries,
	}
	if err := s.Connect(); err != nil {
		return err
	}
	defer s.Close()
	reply, err := s.SendTrap(gosnmp.SnmpTrap{Variables: notification(c, oid, uptime()), IsInform: inform})
	switch {
	case err != nil && inform:
		return fmt.Errorf("no answer from %s: %w", net.JoinHostPort(host, strconv.Itoa(int(port))), err)
	case err != nil:
		return err
	case inform && reply.Error != gosnmp.NoError:
		return fmt.Errorf("%s returned %v", host, reply.Error)
	}
	return nil
}

// notification returns the variable bindings: the uptime, the trap's OID, and the event's non-empty values.
func notification(c Call, oid string, up time.Duration) []gosnmp.SnmpPDU {
	all := []gosnmp.SnmpPDU{
		{Name: sysUpTime, Type: gosnmp.TimeTicks, Value: uint32(up / (10 * time.Millisecond))}, // wraps after 497 days
		{Name: snmpTrapOID, Type: gosnmp.ObjectIdentifier, Value: oid + ".0.1"},
	}
	facts := eventValues(c)
	facts["failed"] = "no"
	if c.Failed() {
		facts["failed"] = "yes"
	}
	for i, name := range varbindNames {
		if value := facts[name]; value != "" {
			value = strings.ToValidUTF8(value[:min(len(value), maxValue)], "")
			all = append(all, gosnmp.SnmpPDU{Name: fmt.Sprintf("%s.%d.0", oid, i+1), Type: gosnmp.OctetString, Value: value})
		}
	}
	return all
}

func uptime() time.Duration {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts) // fails for an unknown clock only
	return time.Duration(ts.Nano())
}
