package archive

import (
	"strings"
	"testing"

	"graven"
	"graven/record"
)

// internal/tests/upgrade continues an archive of the real release.
func TestGrowthGivesNoLayersToAnArchiveOf020(t *testing.T) {
	withScript := func(hash string) *index { return &index{Files: []file{{Name: joinFile, SHA256: hash}}} }
	for script, layered := range map[string]bool{
		"2e268ca2f2dbca8604589595638468fd9ef8b82ccfe2d9ca022a62997ad312ed": false, // of 0.2.0
		"89b592a62e4e2296f07c6d51ef5fb924335298d870baa5f9a66b4abe8719beab": false, // of 0.4.0, in such an archive
		"64f3bea0700e99b3e58544fadf8e28329aa9cbad7aff1282b03dc4563627960e": true,  // of 0.3.0
	} {
		p := &pass{Vault: &Vault{Archive: &Archive{}}}
		p.last.index = withScript(script)
		for round := range 3 {
			p.next = withScript(record.IDOf([]byte(p.script())).Hex())
			if p.needsLayers() != layered {
				t.Errorf("backup %d after the script %.8s: layers are %v", round, script, !layered)
			}
			p.last.index = p.next
		}
	}
}

func TestRaiseOfAnArchiveIsNotedOnce(t *testing.T) {
	p := &pass{Vault: &Vault{}, report: &graven.BackupReport{}}
	for _, p.next = range []*index{{}, {}, {Layers: []file{{}}}, {Layers: []file{{}}}} {
		p.noteRaise()
		p.last.index = p.next
	}
	if notes := p.report.Notes; len(notes) != 1 || !strings.Contains(notes[0], "is now 0.3.0") {
		t.Errorf("the notes are %q", notes)
	}
}
