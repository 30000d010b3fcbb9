package status

import (
	"maps"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/planning/transition"
	"systole/resources"
)

// Change is the result of comparing the parameters that an operation ran with to the configured ones.
type Change uint8

// The outcomes of a comparison.
const (
	Unchanged   Change = iota
	Unknown            // the history carries no digest
	Changed            // something has changed that an agent may be able to reload
	NeedRestart        // something has changed that needs a restart
)

// Digests is the result of [Evaluator.CompareDigests]. All is the digest (a hash) of all configured parameters.
type Digests struct {
	Change Change
	// SecureUnchanged is true if only sensitive parameters, which reports mask, have changed.
	SecureUnchanged bool
	All             string
}

// DigestOf returns the fingerprint of parameters as lrm_rsc_op records it.
func DigestOf(params map[string]string) string {
	attrs := make([]cib.Attr, 0, len(params))
	for name, value := range params {
		attrs = append(attrs, cib.Attr{Name: name, Value: value})
	}
	return transition.Digest(attrs, true)
}

// CompareDigests compares the digests in op, a history entry of r on n, with those of the configured parameters.
func (ev *Evaluator) CompareDigests(r ResID, n NodeID, op *cib.Element) Digests {
	ms, _ := effective.Millis(op.Get("interval") + "ms")
	task := op.Get("operation")
	meta := ev.OpMeta(r, task, uint32(ms), false)
	opParams := ev.OpParams(meta.Config, n)
	params := ev.Params(r, n)
	maps.Copy(params, opParams)
	if ms > 0 {
		params["CRM_meta_timeout"] = meta.Values["timeout"]
	}
	if ev.s.Resources[r].RemoteConnection && ev.s.Bundled(r) && params["addr"] == "#uname" { // a placeholder for the container's host
		host, ok := ev.s.Nodes[n].Name, true // the container was on the node whose history has the connection
		if ev.BundleHost != nil {
			host, ok = ev.BundleHost(r)
		}
		if ok {
			params["addr"] = host
		}
	}

	d := Digests{All: DigestOf(params)}
	oldDigest, recorded := op.Lookup("op-digest")
	restartDigest, canReload := op.Lookup("op-restart-digest")
	restartParams, hasList := op.Lookup("op-force-restart")
	switch {
	case slices.Contains(ev.s.Expired, op): // a recurring operation reports a lasting failure only if it is scheduled again
		d.Change = NeedRestart
	case !recorded:
		d.Change = Unknown
	case isDemotionWithParams(meta.Config): // the digest includes the demote's own parameters, so it proves nothing
	case canReload && hasList && restartDigest != DigestOf(only(params, restartParams, true)):
		d.Change = NeedRestart
	case oldDigest == d.All: // Unchanged
	case ms == 0 && (len(opParams) > 0 || canReload && !hasList && restartDigest != d.All): // without a list, every parameter needs a restart
		d.Change = NeedRestart
	default:
		d.Change = Changed
	}
	if secure, known := op.Lookup("op-secure-digest"); known && d.Change != Unchanged {
		public := only(params, op.Get("op-secure-params"), false)
		delete(public, "CRM_meta_timeout")
		maps.DeleteFunc(public, func(name, _ string) bool { return strings.HasPrefix(name, "pcmk_") }) // the fencer's own
		d.SecureUnchanged = secure == DigestOf(public)
	}
	return d
}

func isDemotionWithParams(op *model.Op) bool {
	return op != nil && resources.Action(op.Name) == resources.ActionDemote && op.Source.Child("instance_attributes") != nil
}

// only returns the parameters that are listed in names if want is true, and the others if not.
func only(params map[string]string, names string, want bool) map[string]string {
	list := strings.Fields(names)
	out := maps.Clone(params)
	maps.DeleteFunc(out, func(name, _ string) bool { return slices.Contains(list, name) != want })
	return out
}
