package readertest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/testkit/proctest"
	"graven/internal/wire/tlog"
)

// mirror starts graven mirror for a vault with its values, and submits the log as its server would. A cosignature is
// the verdict "genuine". "Changed" is a refusal of the entries, with status 422, or one that says so of the vault.
func (b *Bench) mirror(t *testing.T, s Sample) []Answer {
	if s.Log == "" {
		return nil
	}
	origin, _, _ := strings.Cut(s.VKey, "+")
	logURL := s.Log + "/log/" + s.Vault
	cmd := command(context.Background(), t, s, b.program,
		"mirror", "-o", "json", "--dir", "mirror", "--logs", "logs", "--vaults", "vaults", "--name", "mirror.example", "--listen", "127.0.0.1:0")
	write(t, filepath.Join(cmd.Dir, "logs"), "log "+s.VKey+"\nquorum none\n")
	write(t, filepath.Join(cmd.Dir, "vaults"), fmt.Sprintln(s.Vault, origin, logURL, "token"))
	process := proctest.Start(t, cmd)
	var started struct {
		URL   string
		VKeys []string
	}
	process.Decode(t, &started)
	key, err := proof.ParseVKey(started.VKeys[0])
	must(t, err)

	client := &http.Client{Transport: &http.Transport{}, Timeout: proctest.Limit}
	defer client.CloseIdleConnections()
	err = submit(t.Context(), &tlog.Peer{URL: started.URL, Keys: []proof.VKey{key}, HTTP: client}, tilesAt(client, logURL))
	process.Kill()
	verdict := Genuine
	refusal, isRefused := errors.AsType[*tlog.RefusedError](err)
	if isRefused && (refusal.Status == http.StatusUnprocessableEntity || strings.Contains(refusal.Text, "failed verification")) {
		verdict = Changed
	} else if err != nil {
		verdict = CannotTell
	}
	return []Answer{answerOf("the log", verdict, fmt.Sprintln(err, "\n"+process.Logged()))}
}

func submit(ctx context.Context, to *tlog.Peer, log tlog.Log) error {
	note, err := log("checkpoint")
	if err != nil {
		return err
	}
	head, _, err := proof.ParseAnyCheckpoint(note)
	if err != nil {
		return err
	}
	_, err = to.AddCheckpoint(ctx, head, note, func(uint64) ([]merkle.Hash, error) { return nil, nil })
	if !errors.Is(err, tlog.ErrUnsigned) && err != nil { // a mirror signs only once it has the entries
		return err
	}
	_, err = to.AddEntries(ctx, head, log)
	return err
}

func tilesAt(client *http.Client, url string) tlog.Log {
	return func(path string) ([]byte, error) {
		request, err := http.NewRequest(http.MethodGet, url+"/"+path, nil)
		if err != nil {
			return nil, err
		}
		request.Header.Set("Authorization", "Bearer "+Token)
		response, err := client.Do(request)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err == nil && response.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s: status %d: %s", path, response.StatusCode, body)
		}
		return body, err
	}
}
