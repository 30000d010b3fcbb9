package probe

import (
	"cmp"
	"context"
	"fmt"

	"github.com/miekg/dns"
)

// dns tries the record types until one passes. If all fail, it returns the error of the first.
func (q *request) dns(ctx context.Context) (_ success, failure error) {
	for _, recordType := range q.recordTypes() {
		a, err := q.dnsQuery(ctx, recordType)
		if err == nil || timedOut(ctx, err) {
			return a, err
		}
		failure = cmp.Or(failure, err)
	}
	return success{}, failure
}

// recordTypes returns the types to try. A and AAAA come first, because a forwarder passes other queries upstream.
func (q *request) recordTypes() []string {
	switch {
	case q.Type != "":
		return []string{q.Type}
	case q.Name == ".":
		return []string{"SOA"}
	}
	return []string{"A", "AAAA", "SOA"}
}

// dnsQuery sends one query over UDP. A truncated response counts as a success.
func (q *request) dnsQuery(ctx context.Context, recordType string) (success, error) {
	conn, err := q.dial(ctx, "udp")
	if err != nil {
		return success{}, err
	}
	defer conn.Close()
	query := new(dns.Msg).SetQuestion(dns.Fqdn(q.Name), dns.StringToType[recordType])
	packet, err := query.Pack()
	if err != nil {
		return success{}, fmt.Errorf("option \"name\": %w", err)
	}
	if _, err := conn.Write(packet); err != nil {
		return success{}, err
	}
	buf := make([]byte, maxAnswer)
	for {
		n, err := conn.Read(buf)
		if err != nil {
			return success{}, err
		}
		reply := new(dns.Msg)
		if err := reply.Unpack(buf[:n]); err != nil {
			return success{}, fmt.Errorf("invalid DNS response: %w", err)
		}
		if reply.Id == query.Id {
			return q.dnsReply(reply, recordType)
		}
	}
}

func (q *request) dnsReply(reply *dns.Msg, recordType string) (success, error) {
	if reply.Rcode != dns.RcodeSuccess {
		return success{}, fmt.Errorf("the server replied %s to the query for %s %s; expected NOERROR", dns.RcodeToString[reply.Rcode], q.Name, recordType)
	}
	if len(reply.Answer) == 0 && !reply.Truncated && !q.Empty {
		return success{}, fmt.Errorf("no record for %s %s", q.Name, recordType)
	}
	if q.Regex == nil {
		return passed("%d records", len(reply.Answer))
	}
	for _, record := range reply.Answer {
		if text := record.String(); q.Regex.MatchString(text) {
			return success{text: clip(text)}, nil
		}
	}
	return success{}, fmt.Errorf("none of the %d records matches the regex option", len(reply.Answer))
}
