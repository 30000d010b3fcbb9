// Package keepalived compares imported sites with the keepalived that they come from. Debian's keepalived runs
// each configuration on one pair of machines, and Systole its import on another. Both pairs get the same seeded
// steps. After each, the same machines must have the addresses and routes, the same notify scripts must have
// run, and Systole must not have been slower. The sites play side by side; one with a slow step is played again
// alone, and fails if that happens again. It is one of the long suites:
//
//	SYSTOLE_LONG=1 go test -v ./integration/namespaces/keepalived -run 'TestSameAsKeepalived/delay' -seed 7 -steps 40
package keepalived
