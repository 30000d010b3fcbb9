// Package three tests the example conf/examples/ha-lamp-three on real kernels: a web site on three
// machines that all have the same tasks. It has four variants: with a shared disk, with the unchanged agents of
// resource-agents, with Apache, and with replicated databases. Each follows the steps of the example's README and uses
// its files unchanged. All get the same faults while an editor writes (integration/lab/scenario), so that their
// results can be compared. "make lab RUN=three" runs it.
package three
