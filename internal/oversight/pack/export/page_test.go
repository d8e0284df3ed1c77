package export

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/oversight/pack/verify"
	"graven/internal/testkit/inputs"
	"graven/internal/testkit/tally"
)

// pageCheck has the verifier of index.html judge the packages of a test again, and requires the same verdicts.
type pageCheck struct {
	input    bytes.Buffer // for ../page/testdata/verify.js
	sent     map[record.ID]bool
	refusals int
	off      bool // under -short, because node is slow to start; the vectors are then the sample
}

func newPageCheck(t testing.TB) *pageCheck {
	p := &pageCheck{sent: map[record.ID]bool{}, off: testing.Short()}
	t.Cleanup(func() {
		if _, isTest := t.(*testing.T); !isTest || p.input.Len() == 0 {
			return
		}
		node, err := exec.LookPath("node")
		if err != nil {
			tally.SkipCheck(t, "the page's verifier needs node, so only the Go verifier has run")
			return
		}
		inputs.Tree(t, "../page")
		inputs.Tree(t, "../../../console/verifier")
		cmd := exec.Command(node, "../page/testdata/verify.js")
		cmd.Stdin = &p.input
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("the page's verifier disagrees: %v\n%s", err, out)
		}
		tally.Add(t, tally.Forgeries, p.refusals)
	})
	return p
}

// add leaves out what a page cannot check: certificates, and files that are not regular.
func (p *pageCheck) add(m memory, key string, o verify.Options, verdict error) {
	if p.off || len(o.Roots) > 0 {
		return
	}
	files, blobs, refusal := map[string]string{}, map[string][]byte{}, ""
	for _, file := range m {
		if !file.Mode.IsRegular() {
			return
		}
	}
	for name, file := range m {
		id := record.IDOf(file.Data)
		if files[name] = id.Hex(); !p.sent[id] {
			p.sent[id], blobs[id.Hex()] = true, file.Data
		}
	}
	if verdict != nil {
		refusal = verdict.Error()
		p.refusals++
	}
	err := json.NewEncoder(&p.input).Encode(map[string]any{"files": files, "blobs": blobs, "key": key, "allowUnsigned": o.AllowUnsigned, "refusal": refusal})
	if err != nil {
		panic(err) // these types always have an encoding
	}
}

func TestPageReadsTheVectors(t *testing.T) {
	tally.FromCI(t)
	if _, err := exec.LookPath("node"); err != nil {
		tally.Skip(t, tally.Forgeries, 1, "the verifier of an audit package's page needs node")
	}
	vkey, err := os.ReadFile(filepath.Join(vectors, "log.vkey"))
	if err != nil {
		t.Fatal(err)
	}
	p := newPageCheck(t)
	p.off = false
	for name, verdict := range map[string]error{"whole": nil, "hold": nil, "wide": nil, "future": proof.ErrUnknownVersion} {
		p.add(readVector(t, filepath.Join(vectors, name)), string(vkey), verify.Options{}, verdict)
	}
}

func readVector(t *testing.T, folder string) memory {
	m, dir := memory{}, os.DirFS(folder)
	err := fs.WalkDir(dir, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := fs.ReadFile(dir, name)
		m.set(name, string(content))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return m
}
