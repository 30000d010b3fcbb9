package console

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"testing"
)

// Texts have a contrast of 4.5:1 on every ground they stand on, and edges of controls 3:1 (WCAG 2.2, AA), by day and by night.
func TestContrast(t *testing.T) {
	text, err := assets.ReadFile("assets/style.css")
	if err != nil {
		t.Fatal(err)
	}
	day, night, _ := strings.Cut(string(text), "prefers-color-scheme: dark")
	night, _, _ = strings.Cut(night, "\n}")
	for name, rules := range map[string]string{"day": day, "night": night} {
		colours := map[string]float64{}
		for _, m := range regexp.MustCompile(`--([a-z-]+): (#[0-9a-f]{6});`).FindAllStringSubmatch(rules, -1) {
			colours[m[1]] = luminance(t, m[2])
		}
		check := func(least float64, front string, grounds ...string) {
			for _, ground := range grounds {
				a, b := colours[front], colours[ground]
				if got := (max(a, b) + 0.05) / (min(a, b) + 0.05); got < least {
					t.Errorf("%s: %s on %s has %.2f:1, want %v:1", name, front, ground, got, least)
				}
			}
		}
		for _, front := range []string{"text", "soft", "fine", "busy", "warn", "bad"} {
			check(4.5, front, "ground", "sheet")
		}
		for _, front := range []string{"text", "soft"} {
			check(4.5, front, "fine-ground", "busy-ground", "warn-ground", "bad-ground")
		}
		check(4.5, "fine", "fine-ground")
		check(4.5, "bad", "bad-ground")
		check(4.5, "warn", "warn-ground")
		check(4.5, "busy", "busy-ground")
		check(4.5, "on-main", "main")
		check(3, "control", "ground", "sheet")
	}
}

// luminance is the relative one of WCAG.
func luminance(t *testing.T, hex string) float64 {
	t.Helper()
	var c [3]int
	if _, err := fmt.Sscanf(hex, "#%02x%02x%02x", &c[0], &c[1], &c[2]); err != nil {
		t.Fatal(err)
	}
	sum := 0.0
	for i, part := range []float64{0.2126, 0.7152, 0.0722} {
		v := float64(c[i]) / 255
		if v <= 0.04045 {
			v /= 12.92
		} else {
			v = math.Pow((v+0.055)/1.055, 2.4)
		}
		sum += part * v
	}
	return sum
}
