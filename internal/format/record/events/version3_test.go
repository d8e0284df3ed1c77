package events

import (
	"iter"
	"math/rand/v2"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// mutations yields the lines of all vectors with small changes, most of them just after a time of day. A line's batch is shared
// with the other lines of its vector.
func mutations(t *testing.T, rounds int) iter.Seq2[*Batch, string] {
	pieces := strings.Split("0~1~8~12~30~00~.~,~:~:120~-~+~\u2212~\\u2212~Z~T~PM~ PM~ pm~ a.m.~p~ P~ UTC~ GMT~utc~ CST~+05~-8~+05:30~ -0800~ 2026~\"~'~\\~[~]~(~ at~"+
		"é~\u202f~\u00a0~\u200e~\\u202f~ 下午~ em~ fm~?~_~\t~\x00~\xff~ ~  ", "~")
	random := rand.New(rand.NewPCG(101, 3))
	return func(yield func(*Batch, string) bool) {
		for _, v := range append(timeVectors(t, Version), timeVectors(t, BatchVersion)...) {
			for round := range rounds {
				b := v.batch(t)
				switch {
				case round%5 == 1:
					b.Version, b.Doubted, b.Guesses.Unsure = Version, 1, 1
				case v.Version > 1:
					b.Version = BatchVersion
				}
				for _, line := range v.Lines {
					for range min(round, 1+round%3) {
						at := random.IntN(len(line) + 1)
						if clock := strings.Index(line, ":14:05"); clock >= 0 && random.IntN(4) > 0 {
							at = min(len(line), clock+len(":14:05")+random.IntN(2)*random.IntN(12))
						}
						line = line[:at] + pieces[random.IntN(len(pieces))] + line[min(len(line), at+random.IntN(2)*random.IntN(3)):]
					}
					if !yield(&b, line) {
						return
					}
				}
			}
		}
	}
}

func TestVersion3KeepsTheVectorsOfVersion2(t *testing.T) {
	var e Event
	for _, v := range timeVectors(t, Version) {
		v.Version = BatchVersion
		b := v.batch(t)
		for i, line := range v.Lines {
			if b.Lead = b.Read(&e, []byte(line), b.Lead); spellEvent(&e) != v.Times[i] {
				t.Errorf("%s has %s, expected %s", line, spellEvent(&e), v.Times[i])
			}
		}
	}
}

func TestJavaScriptAgreesOnVersion3(t *testing.T) {
	tally.FromCI(t)
	batches := vectorsOf[batchVector](t, "batches3")
	for b, line := range mutations(t, 150) {
		batches = append(batches, batchOf(b, line))
	}
	compareWithJavaScript(t, batches)
}

func TestNoteOfFurtherDoubts(t *testing.T) {
	const key = "events/app/2026-03-02T09/20270102T120000.000000000Z-A"
	for notes, unsure := range map[string]uint64{"_d3_u1y2z0": 5, "_d3_u0y0z0": 3, "_d0_u0y2z0": 2, "_d03_u0y2z0": 2, "_d3x_u0y2z0": 2, "_d3": 0} {
		b, err := ParseBatch([]byte(key+notes), MediaType)
		if err != nil || b.Guesses.Unsure != unsure {
			t.Errorf("%s has %d unsure events, expected %d: %v", notes, b.Guesses.Unsure, unsure, err)
		}
		if b.Counted && b.Doubted > 0 && b.Notes() != notes {
			t.Errorf("%s is spelt %s", notes, b.Notes())
		}
	}
}

func BenchmarkRead(b *testing.B) {
	for name, line := range map[string]string{
		"json":      `{"time":"2026-03-02T09:14:05.120Z","level":"info","service":"shop","user":"u-17","action":"login","request_id":"7f3a9c","status":200,"duration_ms":12,"ip":"192.0.2.7","msg":"the user has logged in"}`,
		"two_times": `{"@timestamp":"2026-03-02T09:14:05.120Z","time":"2026-03-02T09:14:05.100Z","level":"info","user":"u-17","action":"login","status":200,"msg":"the user has logged in"}`,
		"text":      `2026-03-02 09:14:05,120 INFO [main] the user u-17 has logged in`,
		"syslog":    `Mar  2 09:14:05 web1 sshd[8]: Accepted publickey for u-17`,
	} {
		for _, version := range []int{Version, BatchVersion} {
			b.Run(name+"/"+string(rune('0'+version)), func(b *testing.B) {
				batch, text, e := timeVector{Version: version}.batch(b), []byte(line), new(Event)
				for b.Loop() {
					batch.Read(e, text, Lead{})
				}
			})
		}
	}
}
