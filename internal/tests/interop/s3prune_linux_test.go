package interop

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"graven/internal/testkit/tally"
)

// The source of the backups has so many files of 1 MiB, and each round rewrites some of them.
const (
	pruneFiles   = 40
	pruneChanges = 8
)

const (
	pruneRounds  = 20
	pruneAfter   = time.Second
	boundedFrom  = 5   // the first round in which the store's size is checked
	maxDiskRatio = 1.5 // of the store's allocated bytes to the bytes of the current objects
)

// TestS3ResticPruned checks that a store stops growing under restic's usual cycle, and that its proofs survive.
func TestS3ResticPruned(t *testing.T) {
	t.Parallel()
	path := currentClients.find(t, "restic")
	t.Run("clear", func(t *testing.T) {
		t.Parallel()
		pruneWithRestic(t, path, false)
	})
	t.Run("encrypted", func(t *testing.T) {
		tally.FromRelease(t)
		t.Parallel()
		pruneWithRestic(t, path, true)
	})
}

func pruneWithRestic(t *testing.T, path string, encrypted bool) {
	g := startS3(t)
	env := append(g.clientEnv(g.grant(t, "restic", "append,read")), "RESTIC_PASSWORD=dummy", "RESTIC_REPOSITORY=s3:"+g.url+"/main/restic")
	restic := func(args ...string) {
		t.Helper()
		g.run(t, env, path, args...)
	}
	if encrypted {
		g.remote(t, "retention", "set", "main", "--encrypt")
	}
	g.remote(t, "retention", "set", "main", "--prune-after", pruneAfter.String())
	restic("init")
	t.Logf("before the first backup: %s", diskUseOf(g))

	var proofs []provenVersion
	var objects map[string]int64
	for round := 1; round <= pruneRounds; round++ {
		changeSource(g, round)
		restic("backup", "tree")
		restic("forget", "--keep-last=2", "--prune")
		due := time.Now().Add(pruneAfter)

		earlier := objects
		objects = currentObjects(t, g)
		proofs = append(proofs, proveVersion(t, g, largestNew(objects, earlier), encrypted))
		time.Sleep(time.Until(due)) // no event marks the end of the period
		report := g.remote(t, "dispose")

		var current int64
		for _, size := range objects {
			current += size
		}
		use := diskUseOf(g)
		ratio := float64(use.total()) / float64(current)
		t.Logf("round %d: objects %.1f MiB, ratio %.2f, %s", round, mebibytes(current), ratio, use)
		if round >= boundedFrom && ratio > maxDiskRatio {
			t.Errorf("round %d: the store takes %.2f times the bytes of its objects, expected at most %v:\n%s", round, ratio, maxDiskRatio, report)
		}
	}

	restic("check", "--read-data")
	restic("restore", "latest", "--target", "back")
	checkTree(t, g, "back/tree", hashTree(g, "tree"))

	pruned := proofs[0]
	_, stderr, err := g.try(t, g.clientEnv(g.s3Endpoint), program, g.remoteArgs("get", pruned.key, "--at", pruned.version)...)
	if err == nil || !strings.Contains(stderr, "dispose") {
		t.Errorf("reading %s of the first round, which should be disposed of: %v: %s", pruned.key, err, stderr)
	}
	pruned.file = "pruned.proof"
	g.remote(t, "prove", pruned.key, "--at", pruned.version, "--out", pruned.file)
	g.stop()
	for _, p := range append(proofs, pruned) {
		p.verify(t, g)
	}
	g.local(t, "check")
}

// changeSource fills the folder "tree" in the first round, and rewrites some of its files in later ones.
// They are chosen at random, so that restic must repack packs that are partly in use.
func changeSource(g *s3Graven, round int) {
	files := rand.New(rand.NewPCG(1, uint64(round))).Perm(pruneFiles)
	if round > 1 {
		files = files[:pruneChanges]
	}
	content := seededBytes(byte(round), len(files)<<20)
	for i, file := range files {
		g.write(fmt.Sprintf("tree/%02d", file), content[i<<20:][:1<<20])
	}
}

// currentObjects returns the sizes of the objects in the bucket "main".
func currentObjects(t *testing.T, g *s3Graven) map[string]int64 {
	t.Helper()
	r := g.call(t, "GET", "/main?list-type=2", "")
	if r.field("IsTruncated") != "false" {
		t.Fatalf("listing the bucket on one page: status %d: %s", r.status, r.body)
	}
	fields, sizes := xmlFields(r.body), map[string]int64{}
	for i, key := range fields["Contents/Key"] {
		sizes[key] = sure(strconv.ParseInt(fields["Contents/Size"][i], 10, 64))
	}
	return sizes
}

// largestNew returns the key of the largest object that an earlier listing lacks.
func largestNew(objects, earlier map[string]int64) (largest string) {
	for key, size := range objects {
		if _, old := earlier[key]; !old && size > objects[largest] {
			largest = key
		}
	}
	return largest
}

// A provenVersion is a version of an object, with what an auditor keeps of it.
type provenVersion struct {
	key, version string
	file         string   // the proof
	value        []string // the flags of graven verify that name the value
}

// proveVersion saves the current version of an object and its proof.
func proveVersion(t *testing.T, g *s3Graven, key string, encrypted bool) provenVersion {
	t.Helper()
	r := g.call(t, "GET", "/main/"+key, "")
	name := "proofs/" + r.version()
	p := provenVersion{key, r.version(), name + ".proof", []string{"--value", g.write(name, []byte(r.body))}}
	g.remote(t, "prove", key, "--at", p.version, "--out", p.file)
	if encrypted {
		g.remote(t, "get", key, "--value-key", "--out", name+".key")
		p.value = append(p.value, "--value-key", "@"+name+".key")
	}
	return p
}

func (p provenVersion) verify(t *testing.T, g *s3Graven) {
	t.Helper()
	args := slices.Concat([]string{"verify", p.file, "--vkey", "@log.vkey", "--subject", "past:" + p.version + ":" + p.key}, p.value)
	if out := g.local(t, args...); !strings.HasPrefix(out, "verified") {
		t.Errorf("graven %q printed %s", args, out)
	}
}

// A diskUse has the allocated bytes of a store, as du counts them, by the folders of its vault.
type diskUse map[string]int64

func diskUseOf(g *s3Graven) diskUse {
	store, use := filepath.Join(g.dir, "graven-data"), diskUse{}
	sure(0, filepath.WalkDir(store, func(path string, d fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = d.Info()
		}
		if errors.Is(err, fs.ErrNotExist) { // the server has just removed it
			return nil
		} else if err != nil {
			return err
		}
		part := "other"
		if _, inVault, found := strings.Cut(strings.TrimPrefix(path, store), "/main/"); found {
			part, _, _ = strings.Cut(inVault, "/")
		}
		use[part] += info.Sys().(*syscall.Stat_t).Blocks * 512
		return nil
	}))
	return use
}

func (u diskUse) total() (n int64) {
	for _, size := range u {
		n += size
	}
	return n
}

func (u diskUse) String() string {
	text := fmt.Sprintf("store %.1f MiB", mebibytes(u.total()))
	for _, part := range slices.Sorted(maps.Keys(u)) {
		if u[part] >= 100<<10 {
			text += fmt.Sprintf(", %s %.1f", part, mebibytes(u[part]))
		}
	}
	return text
}

func mebibytes(n int64) float64 { return float64(n) / (1 << 20) }
