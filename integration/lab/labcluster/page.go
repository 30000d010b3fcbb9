package labcluster

import (
	"fmt"
	"os"
	"strings"
)

// Recipes returns the code blocks below a heading of a page, with the lab's addresses in place of the manual's.
func Recipes(page, heading string) ([]string, error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return nil, err
	}
	blocks, err := Steps(strings.ReplaceAll(string(text), "192.0.2.", "10.77.0."), heading)
	if err == nil && blocks == nil {
		err = fmt.Errorf("%s has no commands below %q", page, heading)
	}
	return blocks, err
}
