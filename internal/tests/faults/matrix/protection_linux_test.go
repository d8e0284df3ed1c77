package matrix

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/local"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

const boundClass = "records"

var (
	forTheTest  = retention.Change{Reason: "a test", Future: true}
	bucketOwner = login{s3: aws.Credentials{AccessKeyID: "admin", SecretAccessKey: token}}
)

// A trial is one vault into which many ways write. Each promise is then checked once for all of them.
type trial struct {
	*cell
	encrypted      bool  // the bound class is
	source, bucket *cell // vaults of another site, for fetch and for the archive
	programs       *programs
	writer         login
	officer        *client.Client
	samples        []*sample
	// The controls show that the checks can fail.
	unbound, unheld *sample
}

// TestProtection checks every promise against every way in, with a small and a large value. One server gets all ways,
// and its store also gets the commands directly. A tenant and a cluster get a seeded sample.
//
// A second vault has a class without encryption, for the ways that refuse an encrypted one and a sample of the others.
func TestProtection(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	program, others := proctest.Program(t), &programs{owner: t}
	for i, d := range deployments[:tally.Cases(1, 3, len(deployments))] {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			outside := newSite(t, program, deployment{listeners: []string{"--s3-listen"}})
			d.listeners = []string{"--sql-listen", "--s3-listen"}
			d.env = []string{
				"AWS_ENDPOINT_URL=http://" + outside.nodes[0].flag("--s3-listen"), "AWS_EC2_METADATA_DISABLED=true",
				"AWS_ACCESS_KEY_ID=" + bucketOwner.s3.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + bucketOwner.s3.SecretAccessKey,
			}
			s, source, random := newSite(t, program, d), newCell(t, outside, "source"), rand.New(rand.NewPCG(uint64(i), tally.Seed(54)))
			for _, vault := range []string{"encrypted", "clear"} {
				t.Run(vault, func(t *testing.T) {
					r := &trial{cell: newCell(t, s, vault), encrypted: vault == "encrypted", source: source, bucket: newCell(t, outside, vault), programs: others}
					r.writer = r.login("writer", "append", "read")
					r.choose(random)
					r.writeAll()
					r.checkPromises()
				})
			}
		})
	}
}

// in returns the cell for a subtest.
func (c *cell) in(t *testing.T) *cell {
	own := *c
	own.t = t
	return &own
}

func (r *trial) choose(random *rand.Rand) {
	alone, count := !r.tenant && !r.replicated, tally.Cases(1, 2, len(boundWays))
	switch {
	case r.encrypted && alone:
		count = len(boundWays)
	case r.encrypted:
		count = tally.Cases(2, 6, len(boundWays))
	}
	for i, rank := range random.Perm(len(boundWays)) {
		w := boundWays[i]
		always := w.refusal != "" || r.encrypted && w.name == "events_http" // each deployment gets a stream
		if rank >= count && !always || w.slow && testing.Short() {
			continue
		}
		r.samples = append(r.samples, r.newSample(w, false, false), r.newSample(w, true, false))
		if w.command && alone && !testing.Short() {
			r.samples = append(r.samples, r.newSample(w, false, true), r.newSample(w, true, true))
		}
	}
	r.unbound = r.newSample(boundWay{name: "unbound", write: byCall, kind: retain.KeyVersion}, true, false)
	r.unheld = r.newSample(boundWay{name: "unheld", write: byCall, kind: retain.KeyVersion}, true, false)
}

// each runs a subtest for each sample that passes a filter.
func (r *trial) each(filter func(*sample) bool, test func(*sample)) {
	for _, s := range r.samples {
		if filter(s) {
			r.t.Run(s.id, func(t *testing.T) {
				s.cell = r.in(t)
				test(s)
			})
		}
	}
}

func isStored(s *sample) bool { return len(s.parts) > 0 }

func (r *trial) connect() {
	cl := r.client(r.entry)
	r.t.Cleanup(func() { cl.Close() })
	r.officer = cl
}

func (r *trial) writeAll() {
	r.admin("retention", "set", boundClass, "--keep", "1y", fmt.Sprint("--encrypt=", r.encrypted))
	r.connect()
	for _, s := range append(slices.Clip(r.samples), r.unheld) {
		_, err := r.officer.Retention().Bind(r.t.Context(), s.binding(), forTheTest)
		must(r.t, err)
	}
	early := func(s *sample) bool { return s.way.kind == retain.Appended || s.way.refusal != "" }
	r.each(func(s *sample) bool { return !s.direct && early(s) }, (*sample).submit)
	if direct := func(s *sample) bool { return s.direct }; slices.ContainsFunc(r.samples, direct) {
		must(r.t, r.entry.server.Stop())
		r.each(direct, (*sample).submit)
		r.start(r.t, r.entry)
		r.connect()
	}
	r.each(func(s *sample) bool { return !s.direct && !early(s) }, (*sample).submit)
	r.unbound.submit()
	r.unheld.submit() // it is the last to expire
	r.findParts(append(slices.Clip(r.samples), r.unbound, r.unheld))
}

func (s *sample) submit() {
	err := s.way.write(s)
	if s.written = err == nil; s.way.refusal == "" || !s.encrypted {
		must(s.t, err)
	} else if !strings.Contains(fmt.Sprint(err), s.way.refusal) {
		s.t.Errorf("expected a refusal with %q, got %v", s.way.refusal, err)
	}
}

// open reads the vault in a store's files.
func (r *trial) open(dir string) *ledger.View {
	store, err := local.Open(r.t.Context(), dir, base.Options{ReadOnly: true})
	must(r.t, err)
	r.t.Cleanup(func() { _ = store.Close() }) // it was only read
	v, err := store.Vault(r.t.Context(), r.vault)
	must(r.t, err)
	return v.View()
}

// onDisk waits until the entry node has published all records, and reads its files.
func (r *trial) onDisk() *ledger.View {
	must(r.t, r.officer.Update(r.t.Context()))
	head, _ := r.officer.Checkpoint()
	eventually(r.t, func() error {
		var origin string
		var size uint64
		if _, err := fmt.Sscan(r.read(r.inVault(r.entry, "checkpoint")), &origin, &size); err != nil || size < head.Size {
			return fmt.Errorf("%d of %d records are published: %v", size, head.Size, err)
		}
		return nil
	})
	return r.open(r.entry.store)
}

// findParts decrypts the whole vault. So it also finds the copies of a value that a way makes for its own purposes.
func (r *trial) findParts(samples []*sample) {
	w := r.onDisk()
	for seq := range w.Size() {
		line, err := w.Record(seq)
		must(r.t, err)
		parsed, err := record.Parse(line)
		if must(r.t, err); parsed.Kind != record.KindTx {
			continue
		}
		ops, err := w.Ops(seq)
		must(r.t, err)
		var owner *sample
		var parts []part
		for i, op := range ops {
			if !op.HasValue() {
				continue
			}
			p := part{op: op, seq: seq, number: i}
			p.plain, err = contents(w.ValueOf(&op))
			must(r.t, err)
			p.stored, err = contents(w.StoredValueOf(&op))
			must(r.t, err)
			head := p.plain[:min(len(p.plain), 8<<10)]
			if n := slices.IndexFunc(samples, func(s *sample) bool { return reveals(head, s.secret()) }); n >= 0 {
				owner, parts = samples[n], append(parts, p)
			} else if retain.KindOf(&op).IsCompanion() {
				parts = append(parts, p)
			}
		}
		if owner != nil {
			owner.parts = append(owner.parts, parts...)
		}
	}
}
