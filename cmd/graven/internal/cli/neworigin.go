package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
	"graven/internal/format/proof/timed"
	"graven/internal/format/record"
	"graven/internal/util/textfile"
)

// LossItem is the JSON of the statement that ended an origin.
func LossItem(p record.Predecessor) map[string]any {
	item := map[string]any{"origin": p.Origin, "size": p.Size, "root": p.Root.String(), "reason": p.Reason}
	if p.LostSize > 0 {
		item["lost"] = map[string]any{"size": p.LostSize, "root": p.LostRoot.String()}
	}
	return item
}

// WithPredecessors adds a log's earlier origins to a JSON answer, if it has any.
func WithPredecessors(out map[string]any, all []record.Predecessor) map[string]any {
	var items []map[string]any
	for _, p := range all {
		items = append(items, LossItem(p))
	}
	if items != nil {
		out["predecessors"] = items
	}
	return out
}

// PrintPredecessors writes one line for each of a log's earlier origins.
func PrintPredecessors(w io.Writer, all ...record.Predecessor) {
	for _, p := range all {
		fmt.Fprintf(w, "continues  %v\n", p)
	}
}

// HeldCheckpoint is the signed checkpoint in a file that someone has kept. It is not verified.
type HeldCheckpoint struct {
	proof.Checkpoint
	Note []byte
}

// ReadHeldCheckpoint reads a checkpoint, a receipt in JSON, or a proof.
func ReadHeldCheckpoint(ctx context.Context, a *App, name string) (held HeldCheckpoint, err error) {
	f, err := a.Input(ctx, []string{name}, 0)
	if err != nil {
		return held, err
	}
	defer f.Close()
	text, err := textfile.Decode(f, saved.MaxProof)
	if err != nil {
		return held, TextError(name, err)
	}
	// A file may collect many receipts.
	for d := json.NewDecoder(bytes.NewReader(text)); ; {
		var receipt struct{ Checkpoint, Proof string }
		if err = d.Decode(&receipt); err != nil {
			break
		}
		for _, part := range []string{receipt.Checkpoint, receipt.Proof} {
			c, err := lastCheckpoint([]byte(part))
			if err == nil && held.Note != nil && c.Origin != held.Origin {
				return held, Usage("%s: the file has receipts of both %q and %q; use one file for each log", name, held.Origin, c.Origin)
			}
			if err == nil && c.Size > held.Size {
				held = c
			}
		}
	}
	if held.Note == nil {
		held, err = saved.ReadProof(bytes.NewReader(text), lastCheckpoint)
	} else if errors.Is(err, io.EOF) {
		err = nil
	}
	if err != nil {
		return held, Usage("%s: the file holds no checkpoint, or is damaged; expected a checkpoint, a receipt from -o json, or a proof: %v", name, err)
	}
	return held, nil
}

// lastCheckpoint returns the signed checkpoint with which a text ends.
func lastCheckpoint(file []byte) (held HeldCheckpoint, err error) {
	if timed.Is(file) {
		f, err := timed.Parse(file)
		if err != nil {
			return held, err
		}
		file = f.Proof
	}
	parts := bytes.Split(file, []byte("\n\n"))
	if len(parts) < 2 {
		return held, fmt.Errorf("%w: it does not end with the text that graven checkpoint prints", proof.ErrFormat)
	}
	parts = parts[len(parts)-2:]
	held.Note = bytes.Join(parts, []byte("\n\n"))
	held.Checkpoint, err = proof.ParseCheckpointText(held.Note[:len(parts[0])+1])
	return held, err
}
