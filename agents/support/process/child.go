package process

import "encoding/json"

// Child returns the command that runs this program again as the child with a name. The request must be plain data, and reaches
// the child as JSON on its standard input.
func Child(name string, request any) Command {
	input, _ := json.Marshal(request) // it fails only for a type such as a function
	return Command{Path: "/proc/self/exe", Env: []string{"SYSTOLE_CHILD=" + name}, Stdin: input}
}
