package describe

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func findAll(pattern, text string) [][]string {
	return regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1)
}

// contents joins the files that match a pattern, except tests.
func contents(pattern string) string {
	var text []byte
	for _, file := range must(filepath.Glob(pattern)) {
		if !strings.HasSuffix(file, "_test.go") {
			text = append(text, must(os.ReadFile(file))...)
		}
	}
	return string(text)
}

// described lists the kinds, and the keys after their spaces, for which a vector has a description.
func described() (list []string) {
	for _, v := range slices.DeleteFunc(vectors(), func(v vector) bool { return v.Unknown }) {
		list = append(list, "kind "+v.Kind+" ")
		for _, op := range v.Ops {
			list = append(list, fmt.Sprintf("%02x %s", op.op().Space, op.Key64))
		}
	}
	return list
}

func requireVectors(t *testing.T, least int, prefixes []string) {
	t.Helper()
	if len(prefixes) < least {
		t.Errorf("the search found only %q", prefixes)
	}
	have := described()
	for _, prefix := range prefixes {
		if !slices.ContainsFunc(have, func(s string) bool { return strings.HasPrefix(s, prefix) }) {
			t.Errorf("%q has no description: add a rule and a vector, or list it in notSystemKeys", prefix)
		}
	}
}

func TestEveryKindAndSpace(t *testing.T) {
	var found []string
	source := contents(repository + "internal/format/record/*.go")
	for _, m := range findAll(`\bKind\w+ += "(.+)"`, source) {
		found = append(found, "kind "+m[1]+" ")
	}
	for _, m := range findAll(`\bSpace\w+ +(?:byte +)?= (\S+)`, source) {
		space, err := strconv.ParseUint(m[1], 0, 8)
		if err != nil {
			space = uint64(must(strconv.Unquote(m[1]))[0])
		}
		found = append(found, fmt.Sprintf("%02x ", space))
	}
	requireVectors(t, 15, found)
}

func TestEveryKeyOfTheSpecification(t *testing.T) {
	var found []string
	spec := contents(repository + "docs/spec/*.md")
	for _, table := range findAll(`\| key (?:after|under) .([a-z/-]+).*\n((?:\|.*\n)+)`, spec) {
		for _, row := range findAll("(?m)^\\| `([a-z/-]+)", table[2]) {
			found = append(found, "00 "+table[1]+row[1])
		}
	}
	for _, m := range findAll("`([a-z0-9/-]+)[A-Z]*` (?:in|of) (?:space 00|the system space)", spec) {
		found = append(found, "00 "+m[1])
	}
	for _, m := range findAll("`(/[a-z]+)", contents(repository+"docs/spec/sql.md")) {
		found = append(found, "73 "+m[1])
	}
	requireVectors(t, 40, found)
}

// notSystemKeys are constants that only look like system keys to TestEveryKeyOfTheCode.
var notSystemKeys = []string{
	"lanes/", "conflicts/", "values/", "ahead", "gap", "elsewhere", "self", // in the users' space
	"key", "document", "permit-key", "master-key-file", "recovery-key", // not in a ledger
}

// TestEveryKeyOfTheCode looks for the constants that name keys, in each package that uses the system space.
func TestEveryKeyOfTheCode(t *testing.T) {
	var found []string
	must(0, filepath.WalkDir(repository, func(dir string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return err
		}
		hidden := dir != repository && strings.HasPrefix(e.Name(), ".")
		if hidden || e.Name() == "testdata" || e.Name() == "node_modules" {
			return fs.SkipDir
		}
		if source := contents(filepath.Join(dir, "*.go")); strings.Contains(source, "record.SpaceSystem") {
			found = append(found, keyConstants(source)...)
		}
		return nil
	}))
	requireVectors(t, 45, found)
}

var keyConstant = regexp.MustCompile(`^(?:const |\t)(\w+) +(?:Setting )?= ((?:stampkeys\.|retain\.)?Prefix \+ )?"([a-z][a-z0-9/-]*)"`)

func keyConstants(source string) (keys []string) {
	var constants [][]string
	prefixes := map[string]string{"stampkeys.Prefix + ": "timestamp/", "retain.Prefix + ": "retention/"}
	for line := range strings.Lines(source) {
		if !strings.Contains(line, `= "`) && !strings.Contains(line, "Prefix + ") { // much faster than the pattern
			continue
		}
		if m := keyConstant.FindStringSubmatch(line); m != nil {
			constants, prefixes[m[1]+" + "] = append(constants, m), m[3]
		}
	}
	namesKey := regexp.MustCompile(`(Key|Prefix|Setting)$`)
	for _, m := range constants {
		key, isKey := prefixes[m[2]]+m[3], m[2] != "" || namesKey.MatchString(m[1])
		if isKey && !slices.Contains(notSystemKeys, key) {
			keys = append(keys, "00 "+key)
		}
	}
	return keys
}

func TestEveryPhraseHasAVector(t *testing.T) {
	var said, phrases []string
	for _, v := range vectors() {
		said = append(said, v.Say)
	}
	for _, rules := range spaces {
		for _, r := range rules {
			phrases = append(phrases, r.First, r.Put, r.Delete)
		}
	}
	for _, phrase := range words {
		phrases = append(phrases, phrase)
	}
	wildcards := strings.NewReplacer("(", `\(`, ")", `\)`)
	for _, phrase := range phrases {
		pattern := regexp.MustCompile(placeholder.ReplaceAllString(wildcards.Replace(phrase), ".+"))
		if !slices.ContainsFunc(said, pattern.MatchString) {
			t.Errorf("no vector says %q", phrase)
		}
	}
}
