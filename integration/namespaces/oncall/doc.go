// Package oncall plays the nights in which a person is needed, on real daemons in namespaces. In each of them every output must name the
// same problem and its remedy within seconds, and say afterwards that it is over.
package oncall
