package eventwriter

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"graven/internal/format/record/events"
)

// maxWarnings bounds the kinds of warnings that a writer remembers. A server can send any.
const maxWarnings = 64

// reporter tells the program, or else standard error, what went wrong. It never uses a logger, which may lead to the writer.
type reporter struct {
	stream  string
	options events.WriterOptions
	out     io.Writer

	mu        sync.Mutex
	warned    map[string]bool
	lastRetry time.Time
	lastDrop  time.Time
	dropped   int // events that standard error has not been told of
}

func newReporter(stream string, o events.WriterOptions) *reporter {
	return &reporter{stream: stream, options: o, out: os.Stderr, warned: map[string]bool{}}
}

// print leaves out the events, which may have personal data.
func (r *reporter) print(text string) {
	fmt.Fprintf(r.out, "graven: %s\n", strings.Join(strings.Fields(text), " "))
}

func (r *reporter) undelivered(u *events.Undelivered) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.options.OnUndelivered != nil:
		r.options.OnUndelivered(u)
	case !errors.Is(u.Err, events.ErrBufferFull):
		r.print(u.Error())
	default: // a line for each dropped event would flood the output
		if r.dropped += len(u.Lines); time.Since(r.lastDrop) >= time.Second {
			r.printDropped()
		}
	}
}

func (r *reporter) printDropped() {
	if r.dropped > 0 {
		r.print(fmt.Sprintf("stream %q: events that were not stored: %d: %v", r.stream, r.dropped, events.ErrBufferFull))
		r.dropped, r.lastDrop = 0, time.Now()
	}
}

// flush prints the drops that were held back.
func (r *reporter) flush() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.printDropped()
}

func (r *reporter) warn(text string) {
	text = fmt.Sprintf("stream %q: %s", r.stream, text)
	if r.options.OnWarning != nil {
		r.options.OnWarning(text)
	} else {
		r.print("warning: " + text)
	}
}

func (r *reporter) retrying(cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.printDropped()
	if time.Since(r.lastRetry) >= time.Minute {
		r.lastRetry = time.Now()
		r.warn(fmt.Sprintf("events are waiting, and will be sent again: %v", cause))
	}
}

// filed passes on the warnings that differ from earlier ones in more than their numbers.
func (r *reporter) filed(warnings []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, text := range warnings {
		kind := strings.Join(strings.FieldsFunc(text, func(c rune) bool { return c >= '0' && c <= '9' }), "")
		if !r.warned[kind] && len(r.warned) < maxWarnings {
			r.warned[kind] = true
			r.warn(text)
		}
	}
}
