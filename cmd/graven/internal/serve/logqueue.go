package serve

import (
	"context"
	"fmt"
	"io"
	"log"
	"sync"
	"time"

	"graven/cmd/graven/internal/cli"
)

const (
	// logWait is how long writers wait for a log that has stopped. It is well below an election timeout.
	logWait = 100 * time.Millisecond
	// lastLogWait replaces it when the server has stopped.
	lastLogWait = 5 * time.Second
	// maxQueuedLog bounds the bytes that wait for the log. Further messages are counted and dropped.
	maxQueuedLog = 1 << 20
)

// logQueue keeps a server running while nobody reads its log. While the log keeps up, a message is written before Write
// returns, so a crash loses none. It is safe for concurrent use.
type logQueue struct {
	to io.Writer

	mu      sync.Mutex
	wait    time.Duration
	queued  []byte
	dropped int
	patient context.Context // ends when the queue is empty, or after wait; nil while nothing is being written
}

// queueLog makes the command's messages go through a queue for the rest of its run. After finish, they wait longer,
// because the process is about to exit.
func queueLog(a *cli.App) (finish func()) {
	q := &logQueue{to: a.Err, wait: logWait}
	if log.Writer() == a.Err { // net/http reports failed handshakes there
		log.SetOutput(q)
	}
	a.Err = q
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.wait = lastLogWait
	}
}

func (q *logQueue) Write(p []byte) (int, error) {
	q.mu.Lock()
	if len(q.queued) < maxQueuedLog {
		q.queued = append(q.queued, p...)
	} else {
		q.dropped++
	}
	if q.patient == nil {
		ctx, done := context.WithTimeout(context.Background(), q.wait)
		q.patient = ctx
		go func() { // nothing can interrupt its write, so nothing waits for its end
			defer done()
			for text := q.take(); len(text) > 0; text = q.take() {
				_, _ = q.to.Write(text) // there is nowhere to report a failure
			}
		}()
	}
	patient := q.patient
	q.mu.Unlock()
	<-patient.Done()
	return len(p), nil
}

// take empties the queue. If it was empty, the next Write starts a new goroutine.
func (q *logQueue) take() []byte {
	q.mu.Lock()
	defer q.mu.Unlock()
	text := q.queued
	if q.dropped > 0 {
		text = fmt.Appendf(text, "graven: %d log messages were dropped, because standard error was not being read\n", q.dropped)
	}
	if q.queued, q.dropped = nil, 0; len(text) == 0 {
		q.patient = nil
	}
	return text
}
