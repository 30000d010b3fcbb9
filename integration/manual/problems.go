package main

import (
	"fmt"
	"strings"

	"systole/crm/api/problem"
)

// This file makes the page of the kinds of problem.

const problemsPreface = `# Kinds of problem

These are the kinds of [problem](../recovery.md) that ` + "`crm health`" + ` reports. Among problems of the same severity, it lists them in this order.
The last three columns say what a problem does to a [drill](../monitoring.md#the-drill), whether Systole advises against moving the resource to the node that reports it, and which
[failovers](../monitoring.md#would-it-fail-over) are shown as at risk.

`

func problemsPage() (string, error) {
	rows := [][]string{{"kind", "at worst", "meaning", "drill", "move", "failovers at risk"}}
	for _, k := range problem.Kinds() {
		move, hasMove := moveEffects[k.Move]
		risk, hasRisk := forecastEffects[k.Forecast]
		if !hasMove || !hasRisk {
			return "", fmt.Errorf("the manual has no words for an effect of the problem %s", k.Kind)
		}
		rows = append(rows, []string{code(string(k.Kind)), string(k.Worst), k.Meaning, onDrill(k.Drill), move, risk})
	}
	return problemsPreface + table(rows...), nil
}

func onDrill(effects problem.DrillEffect) string {
	var words []string
	for _, e := range []struct {
		effect problem.DrillEffect
		text   string
	}{
		{problem.BarsDrill, "prevents it"},
		{problem.BarsFencingDrill, "prevents `--fence`"},
		{problem.FailsDrill, "fails it"},
		{problem.DelaysReturn, "delays the move back"},
	} {
		if effects.Has(e.effect) {
			words = append(words, e.text)
		}
	}
	return strings.Join(words, "; ")
}

var moveEffects = map[problem.MoveEffect]string{problem.AllowsMove: "", problem.DiscouragesMove: "not advised"}

var forecastEffects = map[problem.ForecastEffect]string{
	problem.NoRisk:              "",
	problem.RiskStandby:         "of the resource, to that node",
	problem.RiskStandbyOrDevice: "of the resource, to that node; those that need the fence device",
	problem.RiskFiles:           "of the resource, to that node",
	problem.RiskRetried:         "of the resource, to that node",
	problem.RiskHeld:            "of the resource, from that node",
	problem.RiskDegraded:        "of the resource",
	problem.RiskLeftBehind:      "of the service",
	problem.RiskMachine:         "to that node; those that need its tie-breaker",
	problem.RiskUnfenced:        "all",
	problem.RiskDrill:           "those of that service",
	problem.RiskUnchecked:       "of the resource",
}
