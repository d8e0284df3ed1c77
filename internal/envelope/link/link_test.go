package link

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"
)

// answer is what an appliance sends for the nonce N.
const answer = "\xfestarted 1 N\n"

// channel delivers its input in pieces of seeded lengths, and collects the output.
type channel struct {
	in     string
	random *rand.Rand
	strings.Builder
}

func newChannel(in string, seed uint64) *channel {
	return &channel{in: in, random: rand.New(rand.NewPCG(seed, 0))}
}

// piece returns a length from 1 to limit, which is often small.
func (c *channel) piece(limit int) int { return 1 + c.random.IntN(limit)>>c.random.IntN(20) }

func (c *channel) Read(p []byte) (int, error) {
	if c.in == "" {
		return 0, io.EOF
	}
	n := copy(p[:c.piece(len(p))], c.in)
	c.in = c.in[n:]
	return n, nil
}

// exchange starts a run, writes the requests, and reads up to the first error.
func (c *channel) exchange(nonce, requests string) (replies string, err error) {
	run, err := Start(c, nonce)
	var n int
	for err == nil && requests != "" {
		n, err = io.WriteString(run, requests[:c.piece(len(requests))])
		requests = requests[n:]
	}
	var got []byte
	for buffer := make([]byte, 100<<10); err == nil; {
		n, err = run.Read(buffer[:c.piece(len(buffer)+1)-1])
		got = append(got, buffer[:n]...)
	}
	return string(got), err
}

type hexBytes string

func (h *hexBytes) UnmarshalText(text []byte) error {
	decoded, err := hex.AppendDecode(nil, text)
	*h = hexBytes(decoded)
	return err
}

func TestVectors(t *testing.T) {
	var runs []struct {
		Name, Nonce, Reason string
		Requests, Replies   hexBytes
		ToAppliance         hexBytes `json:"to_appliance"`
		ToServer            hexBytes `json:"to_server"`
	}
	file, err := os.ReadFile("../../../testdata/format/link/runs.json")
	if err = errors.Join(err, json.Unmarshal(file, &runs)); err != nil || len(runs) == 0 {
		t.Fatalf("%d vectors: %v", len(runs), err)
	}
	for _, v := range runs {
		end := io.EOF
		if v.Reason != "" {
			end = ErrEnded
		}
		for seed := range uint64(20) {
			c := newChannel(string(v.ToServer), seed)
			replies, err := c.exchange(v.Nonce, string(v.Requests))
			if c.String() != string(v.ToAppliance) || replies != string(v.Replies) {
				t.Fatalf("%s: sent %x and received %x", v.Name, c.String(), replies)
			}
			if !errors.Is(err, end) || !strings.HasSuffix(err.Error(), v.Reason) {
				t.Fatalf("%s: ended with %v", v.Name, err)
			}
		}
	}
}

func TestRoundTrip(t *testing.T) {
	for seed := range uint64(100) {
		sender := newChannel(answer, seed)
		data := make([]byte, sender.piece(200<<10))
		for i := range data {
			data[i] = []byte{0xfe, 0, '\n', byte(sender.random.Uint32())}[sender.random.IntN(4)]
		}
		_, sendErr := sender.exchange("N", string(data))
		got, err := newChannel(answer+strings.TrimPrefix(sender.String(), "\xfestart N\n"), seed).exchange("N", "")
		if got != string(data) || !errors.Is(sendErr, io.EOF) || !errors.Is(err, io.EOF) {
			t.Fatalf("seed %d: %d bytes came back as %d others: %v, %v", seed, len(data), len(got), sendErr, err)
		}
	}
}

func TestStartSkipsWhatEarlierRunsLeft(t *testing.T) {
	const earlier = "\xfestarted 1 NN\na\xfe\x00started 1 N\nb\xfeended why\n\xfestarted 2 M\n\xfestart N\n\xfe\n"
	long := strings.Repeat("x", 200<<10)
	stale := []string{long, "\xfe" + long}
	for i := range len(earlier) {
		stale = append(stale, earlier[:i], earlier[i:])
	}
	for i, before := range stale {
		if got, err := newChannel(before+answer+"new", uint64(i)).exchange("N", ""); got != "new" {
			t.Errorf("after %.80q: got %.80q and %v", before, got, err)
		}
	}
}

func TestErrors(t *testing.T) {
	for _, c := range []struct{ in, replies, says string }{
		{"\xfestarted 2 N\nab", "", "has version 2, expected 1"},
		{"\xfestarted 1 M\nab", "", "EOF"},
		{answer + "a\xfeended why\nb", "a", "has ended: why"},
		{answer + "a\xfe", "a", "EOF"},
		{answer + "a\xfeended wh", "a", "EOF"},
		{answer + "a\xfestarted 1 M\nb", "a", `unexpected notice "started 1 M"`},
		{answer + "a\xfeended \x1b[2J\n", "a", "unexpected notice"},
		{answer + "a\xfeended " + strings.Repeat("x", maxNotice) + "\n", "a", "unexpected notice"},
	} {
		if got, err := newChannel(c.in, 0).exchange("N", ""); got != c.replies || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%.80q: got %q and %v, expected %q and %q", c.in, got, err, c.replies, c.says)
		}
	}
}

// FuzzRun compares the reader with a plain decoder, and then offers the same bytes as those of an earlier run.
func FuzzRun(f *testing.F) {
	for _, in := range []string{"", "a\xfe\x00\x00\xfeended why\n", "\xfe\xfe\x00", "\xfestarted 1 M\n"} {
		f.Add(in, uint64(0))
	}
	ended := regexp.MustCompile(`^ended [ -~]{0,1000}[ -~]{0,18}\n`)
	f.Fuzz(func(t *testing.T, in string, seed uint64) {
		expected, rest, _ := strings.Cut(in, "\xfe")
		for strings.HasPrefix(rest, "\x00") {
			var plain string
			plain, rest, _ = strings.Cut(rest[1:], "\xfe")
			expected += "\xfe" + plain
		}
		got, err := newChannel(answer+in, seed).exchange("N", "")
		if got != expected || errors.Is(err, ErrEnded) != ended.MatchString(rest) {
			t.Errorf("got %q and %v, expected %q and the notice %q", got, err, expected, rest)
		}
		if got, err := newChannel(strings.ReplaceAll(in, "N", "M")+answer+"new", seed).exchange("N", ""); got != "new" {
			t.Errorf("as stale bytes: got %q and %v", got, err)
		}
	})
}
