package forecast

// This file has the API types for a service's conditions, which crm/readiness computes.

// Conditions say whether a service serves its clients, and whether it would fail over.
type Conditions struct {
	// Service is the name of the whole service.
	Service string `json:"service"`
	// Serving is whether clients get answers at the service's virtual IPs.
	Serving Condition `json:"serving"`
	// Ready is whether the service is ready to fail over.
	Ready Condition `json:"ready"`
	// Notes are guesses about the service. They are not problems, and do not affect either condition.
	Notes []string `json:"notes,omitempty"`
}

// Condition is one statement about a service, with its evidence.
type Condition struct {
	// Status is one of "true", "false", "unknown" (a check has not finished, or its result has expired) or "not-checked"
	// (there is nothing that the cluster could ask).
	Status ConditionStatus `json:"status"`
	// Evidence is a sentence on what was observed, or why nothing could be observed.
	Evidence string `json:"evidence"`
	// Node is the node that saw the evidence. It is absent for evidence from the CIB.
	Node string `json:"node,omitempty"`
	// PortIsOpen is true if "serving" is not checked although a port answers, because no real request has.
	PortIsOpen bool `json:"port_open,omitempty"`
	// AgeMS is the age of the evidence in milliseconds.
	AgeMS int64 `json:"age_ms"`
}

// ConditionStatus says whether a condition holds.
type ConditionStatus string

// The statuses of a condition. Programs read these names.
const (
	ConditionTrue       ConditionStatus = "true"
	ConditionFalse      ConditionStatus = "false"
	ConditionUnknown    ConditionStatus = "unknown"
	ConditionNotChecked ConditionStatus = "not-checked"
)
