package main

import (
	"maps"
	"slices"
	"strings"
)

// A way is how a job reaches the store. A row of the table may have several.
type way int

const (
	local   way = 1 << iota // a command on the store's files
	api                     // a request to the server: a method, a path and perhaps a body
	s3                      // the same, to its S3 listener
	debug                   // the same, to its debug listener
	remote                  // a command with --server
	startup                 // a server, from its start to the answer to a request
	guarded                 // a server with an archive, a key backup and schedules, for a minute

	both = local | remote
)

var ways = []way{local, api, s3, debug, remote, startup, guarded}

func (w way) String() string {
	return []string{"local", "api", "s3", "debug", "server", "startup", "minute"}[slices.Index(ways, w)]
}

// A job is a row of the table. Its answer has the same size in every store, unless it has a reason to grow.
//
// Words in double quotes stay together. {n} is a number from 3000 on, which is new for each run of a job. {url} is the
// server, {tsa} a time-stamp authority, and {last} the newest record of the aged store. {before}, {record}, {after}, {begin}
// and {end} are the fields of aging.Probes, and {cursor} is that of a page of events before {end}.
type job struct {
	way      way
	line     string
	name     string            // if the line is not enough
	steps    []string          // commands before each run, which are not measured
	says     string            // a regular expression that the output must match
	reasons  map[string]string // why it must grow, by dimension
	reads    string            // why it must read more bytes, although its CPU time may not grow
	refused  bool              // the command must fail, and says is about its message
	socket   bool              // the command has no --server, and reaches the server through the store's socket
	manifest string            // the file of a backup, which the job may read twice, and spend its CPU time on
}

// pause is a step that waits until a period of one second has ended.
const pause = "pause"

func do(w way, line string) job { return job{way: w, line: line} }

func (j job) named(name string) job {
	j.name = name
	return j
}

func (j job) after(steps ...string) job {
	j.steps = steps
	return j
}

func (j job) saying(pattern string) job {
	j.says = pattern
	return j
}

func (j job) refusedWith(pattern string) job {
	j.refused, j.says = true, pattern
	return j
}

func (j job) throughSocket() job {
	j.socket = true
	return j
}

func (j job) readsMore(reason string) job {
	j.reads = reason
	return j
}

func (j job) besides(manifest string) job {
	j.manifest = manifest
	return j
}

// grows gives the reason why the job must grow in some dimensions. One for records holds for all, because all add records.
func (j job) grows(reason string, dimensions ...string) job {
	reasons := map[string]string{}
	maps.Copy(reasons, j.reasons)
	for _, d := range dimensions {
		reasons[d] = reason
	}
	j.reasons = reasons
	return j
}

func (j job) String() string {
	if j.name != "" {
		return j.way.String() + " " + j.name
	}
	return j.way.String() + " " + j.line
}

// wordsOf splits a line at spaces, except between double quotes.
func wordsOf(line string) (words []string) {
	for i, part := range strings.Split(line, `"`) {
		if i%2 == 1 {
			words = append(words, part)
		} else {
			words = append(words, strings.Fields(part)...)
		}
	}
	return words
}
