package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

func TestPlanFindsTestsInNoStep(t *testing.T) {
	t.Chdir(sampleModule(t))
	file := func(head, test string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte(head + "package p\nimport \"testing\"\nfunc " + test + "(*testing.T) {}\n")}
	}
	if err := os.CopyFS(".", fstest.MapFS{
		"nested/go.mod":           {Data: []byte("module nested\n\ngo 1.26\n")},
		"nested/c_test.go":        file("", "TestNested"),
		"mixed/tape_test.go":      file("//go:build tape\n\n", "TestTape"),
		"mixed/d_windows_test.go": file("", "TestWindows"),
	}); err != nil {
		t.Fatal(err)
	}
	planFile := filepath.Join(t.TempDir(), "plan")
	expectLost := func(after, expected string) {
		t.Helper()
		err := run(newReport(io.Discard), []string{"-check-plan", planFile})
		lost := regexp.MustCompile(`(?m)^Test\w+`).FindAllString(fmt.Sprint(err), -1)
		if strings.Join(lost, " ") != expected || (err == nil) != (expected == "") {
			t.Fatalf("after %s, expected to miss %q, got: %v", after, expected, err)
		}
	}
	for _, step := range []struct{ args, lost string }{
		{"-select shallow -short ./...", "TestPlain TestHuge TestSweep TestRoot TestSlow TestTape TestNested"},
		{"-select deeper -skip=^TestSlow$ ./mixed", "TestPlain TestHuge TestSlow TestTape TestNested"},
		{"-select deeper ./deep", "TestHuge TestSlow TestTape TestNested"},
		{"-tags tape -run Tape ./mixed", "TestHuge TestSlow TestNested"},
		{"-C nested ./...", "TestHuge TestSlow"},
		{"-run Slow ./mixed", "TestHuge"},
	} {
		if err := run(newReport(io.Discard), append([]string{"-plan", planFile}, strings.Fields(step.args)...)); err != nil {
			t.Fatal(err)
		}
		expectLost(step.args, step.lost)
	}
	if err := appendTo(planFile, []string{"release\tgraven/deep TestHuge\t"}); err != nil {
		t.Fatal(err)
	}
	expectLost("a part of a release", "")
	if err := appendTo(planFile, []string{"left\tgraven/mixed TestPlain/part\t.ci/run"}); err != nil {
		t.Fatal(err)
	}
	expectLost("a skip that only make test has seen", "TestPlain")
}
