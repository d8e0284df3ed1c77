package serve

import (
	"bufio"
	"fmt"
	"io"
	"testing"
)

func TestBlockedLogDropsAndCounts(t *testing.T) {
	t.Parallel()
	from, to := io.Pipe()
	defer from.Close()
	q := &logQueue{to: to, wait: logWait}
	const messages = 3 * maxQueuedLog / 1000
	for i := range messages { // nobody reads yet
		fmt.Fprintf(q, "%0999d\n", i)
	}
	kept, lines := 0, bufio.NewScanner(from)
	for lines.Scan() && lines.Text() == fmt.Sprintf("%0999d", kept) {
		if kept++; kept == messages {
			t.Fatal("the queue has no bound")
		}
	}
	var dropped int
	if _, err := fmt.Sscanf(lines.Text(), "graven: %d log messages were dropped", &dropped); err != nil || kept+dropped != messages {
		t.Errorf("%d of %d messages were kept, followed by %.80q", kept, messages, lines.Text())
	}
}
