// Package mutants checks that the tests notice when a safety rule is missing from the product.
//
// A mutant is a small text patch that removes one rule, and the name of a test that must then fail. Each area has a
// table of mutants in a file of its own. The patch is applied with the -overlay flag of the go command, so the source
// tree stays as it is, and the product needs no switches for tests.
//
//	go test ./integration/mutants   # quick: every patch applies, and every named test exists
//	make sim-mutants                # compiles each mutant and runs its test
//	make sim-mutants RUN=store      # one area
//	make sim-mutants RUN=pair/P7    # the mutants of an area whose names match
//
// The quick test compiles nothing. After a rename, also search the tables for the old name in the replacement texts.
package mutants
