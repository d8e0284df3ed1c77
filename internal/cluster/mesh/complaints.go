package mesh

import (
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	// tellAgain is after how long the log hears the same complaint once more.
	tellAgain = time.Minute
	// mostTold bounds the complaints that are remembered: strangers cause them too.
	mostTold = 1000
)

// passing is what differs between two complaints about the same thing: ports, minutes.
var passing = regexp.MustCompile(`:[0-9]+`)

// complaints tells the log what goes wrong, and does not repeat itself: who cannot be reached,
// or may not come in, tries again and again. It is safe for concurrent use.
type complaints struct {
	logger *slog.Logger

	mu   sync.Mutex
	told map[string]time.Time // at most mostTold
}

func newComplaints(logger *slog.Logger) *complaints {
	return &complaints{logger: logger, told: map[string]time.Time{}}
}

// tell logs a complaint about who, if it is news.
func (c *complaints) tell(message, who, reason string) {
	key := message + "\n" + who + "\n" + passing.ReplaceAllString(reason, "")
	c.mu.Lock()
	before, known := c.told[key]
	news := !known || time.Since(before) >= tellAgain
	if news {
		if len(c.told) >= mostTold {
			clear(c.told)
		}
		c.told[key] = time.Now()
	}
	c.mu.Unlock()
	if news {
		c.logger.Warn(message, "peer", who, "reason", reason)
	}
}

// Write takes the lines that net/http writes, most of them of handshakes that failed.
func (c *complaints) Write(line []byte) (int, error) {
	c.tell("a connection failed", "not known yet", strings.TrimSpace(string(line)))
	return len(line), nil
}
