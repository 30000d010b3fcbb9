package controller

import (
	"strings"
	"testing"
)

// Every event in every state. The columns are the events in their order; "." means that the state stays.
func TestLife(t *testing.T) {
	for l, row := range [stateCount]string{
		unheard:   "ready .       .     left      claimed suspected .      lost      .        .         .      fenced .",
		ready:     ".     leaving .     left      .       suspected .      lost      .        .         .      fenced .",
		leaving:   "ready .       ready dismissed .       dismissed .      dismissed .        .         .      fenced .",
		dismissed: "ready .       .     .         claimed .         .      .         .        .         .      fenced .",
		left:      "ready .       .     .         claimed .         .      lost      .        .         .      fenced .",
		claimed:   "ready .       .     .         .       .         .      .         .        .         .      fenced .",
		suspected: "ready .       .     left      .       .         lapsed lost      .        .         .      fenced .",
		lapsed:    "ready .       .     left      .       .         .      lost      .        suspected .      fenced .",
		lost:      "ready .       .     left      claimed .         .      .         silenced .         proven fenced excused",
		silenced:  "ready .       .     left      claimed .         .      lost      .        lost      proven fenced excused",
		proven:    "ready .       .     left      claimed .         .      .         .        .         .      fenced excused",
		fenced:    "ready .       .     .         .       .         .      .         .        .         .      .      .",
		excused:   "ready .       .     .         .       .         .      .         .        .         .      fenced .",
	} {
		for n := range eventCount {
			if got, want := memberState(l).after(n).String(), strings.Replace(strings.Fields(row)[n], ".", memberState(l).String(), 1); got != want {
				t.Errorf("event %d leads from %v to %s, want %s", n, memberState(l), got, want)
			}
		}
	}
}
