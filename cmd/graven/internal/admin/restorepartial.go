package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	s3archive "graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// restorePartial has the flags and the report of restores that do not bring everything to the disk.
type restorePartial struct {
	salvage, leave  bool
	checkpointFiles []string
	checkpoints     [][]byte

	// Of the vault that is being restored:
	lost  []lostValue
	older []string // why an older backup than the newest is restored
}

type lostValue struct {
	Seq   uint64 `json:"seq"`
	Kind  string `json:"kind"`
	Key   string `json:"key,omitempty"`
	Value string `json:"value"`
}

const salvagedAdvice = "The vault had lost values, from its archive or in an earlier salvage, so its backups lack them too. Add --salvage, which restores the rest and names them."

func lacksSalvagedValues(err error) bool {
	return errors.Is(err, base.ErrDamaged) && errors.Is(err, errreason.LostInSalvage)
}

func (p *restorePartial) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&p.leave, "leave-blocks", false, "leave sealed blocks of values in the bucket as evicted blocks, without verifying them")
	cmd.Flags().BoolVar(&p.salvage, "salvage", false, "restore what is intact of a damaged backup; name what is lost, and then exit with 1")
	cmd.Flags().StringArrayVar(&p.checkpointFiles, "checkpoint", nil, "with --salvage, a file with an earlier signed checkpoint at which a damaged log can end; can be repeated")
}

// prepare checks the flags, and reads their files.
func (p *restorePartial) prepare(ctx context.Context, a *cli.App, source string, archived *archiveSource, drill bool) error {
	switch info, err := os.Stat(source); {
	case p.leave && drill:
		return cli.Usage("--drill verifies every value, so it cannot be combined with --leave-blocks")
	case p.leave && !s3archive.IsURL(source):
		return cli.Usage("--leave-blocks leaves blocks in a bucket, so SOURCE must be s3://BUCKET/PREFIX")
	case len(p.checkpointFiles) > 0 && !p.salvage:
		return cli.Usage("--checkpoint requires --salvage")
	case p.salvage && archived == nil && (source == "-" || err == nil && !info.IsDir()):
		return cli.Usage("--salvage reads a directory or a bucket; unpack the file first with: tar --zstd -xf FILE -C DIR")
	}
	for _, name := range p.checkpointFiles {
		note, err := cli.ReadCheckpoint(ctx, a, name, func(note []byte) ([]byte, error) {
			n, err := proof.ParseNote(note)
			if err == nil {
				_, err = proof.ParseCheckpointText(n.Text)
			}
			return note, err
		})
		if err != nil {
			return cli.Usage("--checkpoint: %v", err)
		}
		p.checkpoints = append(p.checkpoints, note)
	}
	return nil
}

// apply begins a vault.
func (p *restorePartial) apply(o *backup.RestoreOptions) {
	p.lost, p.older = nil, nil
	o.Salvage, o.LeaveBlocks, o.Checkpoints = p.salvage, p.leave, p.checkpoints
	o.Lost = func(seq uint64, op *record.Op) {
		v := lostValue{Seq: seq, Kind: "internal key", Key: cli.FormatKey(op.Key), Value: op.Value.String()}
		switch {
		case op.Kind == record.OpAppend:
			v.Kind, v.Key = "appended value", ""
		case op.Space == record.SpaceUser:
			v.Kind = "key"
		case op.Space == record.SpaceSQL:
			v.Kind = "SQL key"
		case op.Space == record.SpaceObject:
			v.Kind = "S3 metadata"
		}
		p.lost = append(p.lost, v)
	}
}

// report extends the result that was added last.
func (p *restorePartial) report(r *restoreRun, v *backup.RestoreReport) {
	item, lines := r.items[len(r.items)-1], []string{r.lines[len(r.lines)-1]}
	defer func() { r.lines[len(r.lines)-1] = strings.Join(lines, "\n") }()
	if v.LeftBlocks > 0 {
		item["unverified"] = map[string]any{"blocks": v.LeftBlocks, "bytes": v.LeftBytes}
		lines = append(lines, fmt.Sprintf("  not verified: %s of users' values in %s left in the bucket, and the hashes of those blocks; graven check verifies them",
			cli.FormatBytes(v.LeftBytes), cli.CountOf(v.LeftBlocks, "block")))
	}
	if len(p.older) > 0 {
		item["olderBackup"] = p.older
		lines = append(lines, "  not the newest backup: "+cli.OneLine(strings.Join(p.older, "; ")))
	}
	if records := r.LostRecords(v); records != "" {
		item["lostRecords"] = map[string]any{"from": v.Size, "to": v.Newest - 1}
		lines = append(lines, "  lost: "+records)
	}
	if len(p.lost) > 0 {
		item["lostValues"] = p.lost
	}
	for _, l := range p.lost {
		lines = append(lines, strings.TrimSuffix(fmt.Sprintf("  lost: record %d, %s %s", l.Seq, l.Kind, l.Key), " "))
	}
	loss := r.Verdict(v, len(p.older) > 0, len(p.lost))
	if loss == nil {
		return
	}
	word, hint := "FAILED:", notice.Of("Adding --salvage may reach the newer records. The next backup writes a new index.")
	if p.salvage {
		word, hint = "salvaged:", notice.Of("The rest is restored. Keep the damaged backup. If another copy has lost values, run: ", notice.Run("graven repair --from COPY"))
	}
	if v.Newest > 0 && r.Drill == nil {
		hint = notice.Of(hint, "\nThe lost records were signed, so writing again requires: ", notice.Run("graven adopt --new-origin --reason TEXT"))
	}
	lines[0] = strings.Replace(lines[0], "ok:", word, 1)
	item["ok"] = false
	r.fail(v.Vault, cli.WithHint(loss, hint))
}
