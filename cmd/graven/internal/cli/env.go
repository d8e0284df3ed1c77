package cli

import (
	"os"
	"slices"
	"strings"
)

// Env holds environment variables that replace those of the process for one run of the command, so that runs in
// one process can differ. The nil value is the process's own environment.
type Env map[string]string

// Get is like [os.Getenv].
func (e Env) Get(name string) string {
	if value, ok := e[name]; ok {
		return value
	}
	return os.Getenv(name)
}

// All is like [os.Environ].
func (e Env) All() []string {
	all := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		_, replaced := e[name]
		return replaced
	})
	for name, value := range e {
		all = append(all, name+"="+value)
	}
	return all
}
