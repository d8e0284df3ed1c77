package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/inputs"
	"graven/internal/testkit/tally"
)

// TestVerifyZip gives the same archives to the command and to the console's verifier. Whatever they accept, other programs
// must unpack to the bytes that were verified. Under -short, only the command judges the fixed samples.
func TestVerifyZip(t *testing.T) {
	t.Parallel()
	s, dir, archives := newScratchStore(t), filepath.Join(t.TempDir(), "Prüfung"), t.TempDir()
	key := exportForZips(s.ok, dir)
	verdict, files := s.ok("", "verify", dir, "--vkey", key), filesIn(dir)

	plain := entriesOf(files)
	samples := honestZips(plain)
	if !testing.Short() {
		samples = append(samples, realZips(t, dir)...)
	}
	honest := slices.DeleteFunc(slices.Clone(samples), func(c zipSample) bool { return c.code != cli.ExitOK })
	samples = slices.Concat(samples, harmlessZips(plain), harmfulZips(plain), changedZips(plain), unreadableZips(plain))
	for seed := range tally.Seeds(uint64(tally.Cases(0, 250, 4000))) {
		r := rand.New(rand.NewPCG(seed, 0))
		c := honest[r.IntN(len(honest))]
		samples = append(samples, zipSample{name: fmt.Sprintf("%s, edited with seed %d", c.name, seed), archive: editedZip(r, c.archive), code: anyVerdict})
	}

	renamed := filepath.Join(archives, "package.zip.1")
	cli.Must(os.WriteFile(renamed, honest[0].archive, 0o600))
	wantText(t, s.ok("", "verify", renamed, "--vkey", key), verdict)

	var names []string
	for i := range samples {
		c, name := &samples[i], filepath.Join(archives, fmt.Sprintf("%d.ZIP", i))
		cli.Must(os.WriteFile(name, c.archive, 0o600))
		code, out, said := s.run(nil, "verify", name, "--vkey", key, "--memory", "64MiB")
		expected := code == c.code || c.code == anyVerdict && code <= cli.ExitUsage
		if !expected || !strings.Contains(said, c.says) || (out == verdict) != (code == cli.ExitOK) {
			t.Errorf("%s: exit code %d, expected %d and %q:\n%s%.500s", c.name, code, c.code, c.says, out, said)
		}
		names, c.code, c.says = append(names, name), code, said
	}
	if testing.Short() {
		return
	}
	compareWithConsole(t, key, samples, names)
	for _, unpacker := range []string{"unzip -qq -o ZIP", "7z x -y ZIP", "python3 -I -S -m zipfile -e ZIP ."} {
		compareWithUnpacker(t, unpacker, files, samples, names, honest)
	}
}

// exportForZips writes the package that the samples are made of, and returns its verifier key.
func exportForZips(graven func(stdin string, args ...string) string, dir string) (key string) {
	graven("signed by both", "put", "contract")
	graven("Subject: rent", "put", "post/Müller.eml")
	graven("%PDF-", "put", "合同/表.pdf")
	graven("", "sql", `CREATE TABLE "Aufträge" (id int PRIMARY KEY); INSERT INTO "Aufträge" VALUES (-1)`)
	graven("", "export", dir, "--audit-package")
	return strings.Fields(graven("", "key"))[0]
}

func compareWithConsole(t *testing.T, key string, samples []zipSample, names []string) {
	if _, err := exec.LookPath("node"); err != nil {
		tally.SkipCheck(t, "the console's verifier needs node, so only the command has judged the archives")
		return
	}
	inputs.Tree(t, "../../internal/console/verifier")
	out, err := exec.Command("node", append([]string{"testdata/verifyzip.mjs", key}, names...)...).CombinedOutput()
	verdicts := slices.Collect(strings.Lines(string(out)))
	if err != nil || len(verdicts) != len(samples) {
		t.Fatalf("the console's verifier gave %d of %d verdicts: %v\n%.3000s", len(verdicts), len(samples), err, out)
	}
	counts := map[int]int{}
	for i, c := range samples {
		if counts[c.code]++; !strings.HasPrefix(verdicts[i], fmt.Sprint(c.code, " ")) {
			t.Errorf("%s: the command exits with %d: %.300s\nbut the console says %.300s", c.name, c.code, c.says, verdicts[i])
		}
	}
	t.Logf("archives by exit code: %v", counts)
}

var (
	notAlphanumeric = regexp.MustCompile(`[^A-Za-z0-9]+`)
	// placeInPackage matches the part of a path that identifies a file, however a program spells letters and separators.
	placeInPackage = regexp.MustCompile(`/(files/\d+/\d+/\d+/|tables/\d+/|(proofs|pages)/.*|(checkpoint|trail/\w+|omitted/jsonl|index/html|README/txt|SHA256SUMS|report/txt)$)`)
)

func placeOf(name string) string {
	return placeInPackage.FindString(notAlphanumeric.ReplaceAllString("/"+name, "/"))
}

// compareWithUnpacker requires that a program makes every file of the package from each accepted archive, and no other
// but those of macOS. Its exit code does not matter, because a person would use the files all the same. It may refuse
// an archive as a whole, unless that is one of the honest ones.
func compareWithUnpacker(t *testing.T, command string, files map[string][]byte, samples []zipSample, names []string, honest []zipSample) {
	program := strings.Fields(command)[0]
	if _, err := exec.LookPath(program); err != nil {
		tally.SkipCheck(t, program+" has unpacked no archive, because it is not installed")
		return
	}
	expected := map[string][]byte{}
	for name, content := range files {
		expected[placeOf(name)] = content
	}
	if len(expected) != len(files) {
		t.Fatalf("%d files have only %d places", len(files), len(expected))
	}
	dir := filepath.Join(t.TempDir(), "unpacked")
	for i, c := range samples {
		if c.code != cli.ExitOK {
			continue
		}
		words := strings.Fields(command)
		words[slices.Index(words, "ZIP")] = names[i]
		cli.Must(os.Mkdir(dir, 0o700))
		cmd := exec.Command(program, words[1:]...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "LC_ALL=C.UTF-8")
		said, err := cmd.CombinedOutput()
		found := map[string]bool{}
		for name, content := range filesIn(dir) {
			if strings.Contains(name, "__MACOSX") || strings.HasSuffix(strings.ToLower(name), ".ds_store") || isEmptyFolder(name, content) {
				continue
			}
			if verified, is := expected[placeOf(name)]; !is || !bytes.Equal(content, verified) {
				t.Errorf("%s: %s gives %q, which was not verified", c.name, program, name)
			}
			found[placeOf(name)] = true
		}
		isHonest := slices.ContainsFunc(honest, func(h zipSample) bool { return h.name == c.name })
		if refused := err != nil && len(found) == 0; len(found) != len(expected) && (isHonest || !refused) {
			t.Errorf("%s: %s gives %d of %d files: %v\n%.600s", c.name, program, len(found), len(expected), err, said)
		}
		cli.Must(os.RemoveAll(dir))
	}
}

// isEmptyFolder reports whether a file is what Python makes of PowerShell's entry for a folder on other systems.
func isEmptyFolder(name string, content []byte) bool {
	return len(content) == 0 && strings.HasSuffix(name, `\`)
}
