package verifier

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"testing"

	"graven/internal/testkit/tally"
)

// TestPythonAgreesWithGo gives the verifier of the Python client the files that the JavaScript verifier gets.
func TestPythonAgreesWithGo(t *testing.T) {
	tally.FromCI(t)
	const client = "../../../clients/python"
	pythons := []string{"/usr/bin/python3", "python3"}
	usable := slices.IndexFunc(pythons, func(python string) bool {
		return exec.CommandContext(t.Context(), python, "-c", "import cryptography").Run() == nil
	})
	if usable < 0 {
		t.Skip("the Python verifier needs python3 with the package cryptography")
	}
	t.Parallel()
	// The cache of go test knows only the files that this process has looked at.
	for _, name := range must(fs.Glob(os.DirFS(client), "src/graven/verify/*.py")) {
		must(os.Stat(client + "/" + name))
	}

	rounds := tally.RareCases(1, 4, usualRounds, 6*usualRounds)
	var lines bytes.Buffer
	for _, v := range slices.Concat(attacks(t), proofVectors(t, rounds), recordVectors(t, 300*rounds)) {
		lines.Write(append(must(json.Marshal(v)), '\n'))
	}
	cmd := exec.CommandContext(t.Context(), pythons[usable], "-B", client+"/tests/differential.py")
	cmd.Stdin = &lines
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
}
