package lanecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/delta"
	"graven/internal/copy/transport"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/notice"
	"graven/internal/lanes"
)

func mergeCommand(a *cli.App) *cobra.Command {
	m := &merge{a: a}
	cmd := &cobra.Command{
		Use:   "merge LANE [--vkey VKEY|@FILE] [--evidence DIR] [--reason TEXT]",
		Short: "Merge the writes of a lane into this vault",
		Long: "Merge the transactions of a lane that home does not have yet, in order. LANE is the lane's store, or a\n" +
			"folder that \"graven lane send\" has written to. Every lane in it that home knows is merged.\n" +
			"Home is --store, or --server while it is being served. It is safe to repeat the command.\n\n" +
			"A transaction becomes a conflict if one of its keys has changed at home, or if home refuses it. None of\n" +
			"its writes then apply, and the merge continues. The exit code is still 0; see \"graven lane conflicts\".\n\n" +
			"The writes are made with your rights and as your --actor. The first merge of a lane requires its\n" +
			"verifier key in --vkey, which \"graven lane init\" has printed. Home then knows the lane.\n\n" +
			"A lane with two histories is refused with exit code 1, and two files that prove it are written.",
		Example: "  graven --store /srv/ledger lane merge laptop --vkey @laptop.vkey\n" +
			"  graven --server https://ledger.example lane merge laptop\n  graven --store /srv/ledger lane merge files:/media/usb",
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) (err error) {
			ctx := cmd.Context()
			if m.vkey, err = readKey(ctx, a, "--vkey", m.vkey); err != nil {
				return err
			}
			if m.from, err = parsePlace(argv[0]); err != nil {
				return err
			}
			switch {
			case m.from.server != "":
				return cli.Usage("LANE is a store or a carried folder; to merge into a server, use --server %s", m.from.server)
			case a.Conf.Store != "" && m.from.store != "" && cli.Same(m.from.store, a.Conf.Store):
				return cli.Usage("LANE and --store are the same directory; --store must name home")
			case !cli.IsDirectory(m.evidence):
				return cli.Usage("--evidence %s is not a directory", m.evidence)
			}
			return withHome(ctx, a, func(h *home) error { return m.run(ctx, h) })
		},
	}
	cmd.Flags().StringVar(&m.vkey, "vkey", "", "merge only the lane with this verifier key, or @FILE; required the first time")
	cmd.Flags().StringVar(&m.evidence, "evidence", ".", "directory for the proof that a lane has two histories")
	cli.WriteReasonFlag(cmd, &m.reason)
	return cmd
}

// merge is one run of the command.
type merge struct {
	a              *cli.App
	from           place
	vkey, evidence string
	reason         string
	home           *home
}

// arrival is a lane that was found in a store or a folder.
type arrival struct {
	id, mirror string
	deliver    func(delta.Target) error
}

func (m *merge) run(ctx context.Context, h *home) error {
	m.home, h.reason = h, m.reason
	homeID, err := lanes.VaultID(target.LaneReader{View: h.ledger.View()})
	if err != nil {
		return err
	}
	if m.from.folder != "" {
		found, err := m.inFolder(ctx)
		if err != nil {
			return err
		}
		return m.mergeAll(ctx, found, homeID)
	}
	s, err := openSource(ctx, m.a, m.from.store)
	if err != nil {
		return err
	}
	return closing(s, func() error {
		found, err := inStore(ctx, m.a, s)
		if err != nil {
			return err
		}
		return m.mergeAll(ctx, found, homeID)
	})
}

func inStore(ctx context.Context, a *cli.App, s *store.Store) (found []arrival, err error) {
	names, err := s.Vaults(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if s.Identify(name).Mirror && strings.HasSuffix(name, lanes.HomeName("")) {
			continue
		}
		v, err := s.Vault(ctx, name)
		if err != nil {
			return nil, err
		}
		id, err := lanes.Identify(v.View())
		if errors.Is(err, lanes.ErrNoLane) {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("vault %q: %w", name, err)
		}
		found = append(found, arrival{id.ID(), lanes.MirrorName(id.ID(), id.Home), func(to delta.Target) error {
			if err := target.Unlock(ctx, a, s, name); err != nil { // the device may write meanwhile
				return err
			}
			_, err := transport.Sync(ctx, delta.SourceOf(v), to, transport.Options{})
			return err
		}})
	}
	return found, nil
}

func (m *merge) inFolder(ctx context.Context) (found []arrival, err error) {
	names, err := transport.Names(m.from.folder)
	for _, name := range names {
		if rest, ok := strings.CutPrefix(name, "lane-"); ok {
			id, _, _ := strings.Cut(rest, ".")
			found = append(found, arrival{id, name, func(to delta.Target) error {
				_, err := deliver(ctx, transport.Folder{Dir: m.from.folder, Name: name}, to)
				return err
			}})
		}
	}
	return found, err
}

// mergeAll merges the lanes that are meant. A failure in one does not stop the others.
func (m *merge) mergeAll(ctx context.Context, found []arrival, homeID string) error {
	var first error
	var tried []arrival
	none := cli.WithHint(fmt.Errorf("%v: %w: it holds no lane", m.from, base.ErrNotFound),
		"Create a lane with: ", notice.Run("graven lane init --home HOME --store LANE"), "\nWrite one to a carried folder with: ", notice.Run("graven lane send FOLDER --store LANE"))
	for _, lane := range found {
		switch {
		case m.vkey != "" && lanes.IDOf(m.vkey) != lane.id:
			none = fmt.Errorf("%v: %w: it holds no lane with the key of --vkey", m.from, base.ErrOtherKey)
			m.a.Talk("note: skipped %s, which has another key", lane.mirror)
		case lane.mirror != lanes.MirrorName(lane.id, homeID):
			none = cli.WithHint(fmt.Errorf("%v: %w: the lane was made for another home", m.from, base.ErrConflict), "Check --store, --server and --vault.")
			m.a.Talk("note: skipped %s, which belongs to another home", lane.mirror)
		default:
			if err := m.admit(lane); err != nil {
				if first != nil {
					m.a.Talk("graven: %s", cli.OneLine(err.Error()))
				}
				first = cmp.Or(first, err)
				continue
			}
			tried = append(tried, lane)
			err := m.home.withInbox(ctx, lane.mirror, func(inbox *store.Store, dir string) error {
				return m.mergeLane(ctx, lane, inbox, dir)
			})
			if fork, ok := errors.AsType[*lanes.Fork](err); ok {
				err = m.saveEvidence(ctx, fork)
			}
			if first != nil && err != nil {
				m.a.Talk("graven: %s", cli.OneLine(err.Error()))
			}
			first = cmp.Or(first, err)
		}
	}
	if len(tried) == 0 {
		return cmp.Or(first, none)
	}
	// This comes after all merges, so that each device gets the writes of the others.
	for _, lane := range tried {
		if m.from.folder != "" {
			if _, err := transport.Sync(ctx, m.home.source, returnTrip(m.from.folder, lane.id), tries); err != nil {
				first = cmp.Or(first, fmt.Errorf("the merge is durable, but home's records were not written to the folder: %w", target.Answered(err)))
			}
		}
	}
	return adviseCopy(first)
}

// admit refuses a lane that nobody has named. Anyone who can read home, or write to a carried folder, can make one.
func (m *merge) admit(lane arrival) error {
	if m.vkey != "" {
		return nil
	}
	if known, err := lanes.IsRegistered(target.LaneReader{View: m.home.ledger.View()}, lane.id); known || err != nil {
		return err
	}
	return cli.WithHint(fmt.Errorf("lane %s: %w: home does not know it, so none of its writes were merged", lane.id, base.ErrDenied),
		`Get the key that "graven lane init" has printed from the device's owner, and run: `, notice.Run("graven lane merge %s --vkey @FILE", cli.Quote(cli.OneLine(m.from.String()))))
}

// mergeLane brings home's mirror of a lane up to date, and merges from that mirror.
func (m *merge) mergeLane(ctx context.Context, lane arrival, inbox *store.Store, dir string) error {
	refused := lane.deliver(delta.NewMirror(inbox, lane.mirror, delta.Options{VKey: m.vkey, Where: m.from.String()}))
	folder := filepath.Join(dir, "vaults", lane.mirror)
	mirror, err := inbox.Vault(ctx, lane.mirror)
	if fork, ok := errors.AsType[*base.ForkError](refused); ok && err == nil {
		saved, err := os.ReadFile(filepath.Join(folder, fork.File))
		if err != nil {
			return errors.Join(refused, err)
		}
		return lanes.ExplainFork(mirror.View(), fork, saved)
	}
	if refused == nil && errors.Is(err, base.ErrNoVault) {
		if r := m.withoutMirror(ctx, lane); r != nil {
			return m.print(r, nil)
		}
	}
	if refused != nil || err != nil {
		name := lane.id
		if err == nil {
			if id, err := lanes.Identify(mirror.View()); err == nil {
				name = id.Name
			}
		}
		return m.adviseArrival(fmt.Errorf("lane %s: %w", name, cmp.Or(refused, err)), folder)
	}
	if lanes.IDOf(mirror.View().LogKey()) != lane.id {
		return fmt.Errorf("%w: the mirror %s is not signed with the key of that lane; remove it", base.ErrOtherKey, folder)
	}
	earlier := len(m.a.Warned())
	r, err := lanes.Merge(ctx, m.home, mirror.View())
	if r.Registered {
		m.a.Talk("Registered lane %s with the verifier key %s", r.Name, r.Key)
	}
	if errors.Is(err, base.ErrDenied) && m.home.store == nil {
		err = cli.WithHint(err, "A merge requires the roles read and append for all keys.")
	}
	warnings := m.a.Warned()[earlier:]
	warning, dropErr := m.dropClearText(ctx, lane, inbox, mirror.View(), folder)
	if err = cmp.Or(err, dropErr); warning != "" {
		m.a.Talk("warning: %s: %s", r.Name, warning) // no limit on warnings may hide this one
		warnings = append(warnings, warning)
	}
	if err != nil && r.Applied+len(r.Conflicts) == 0 {
		return err
	}
	return errors.Join(err, m.print(r, warnings))
}

// adviseArrival gives advice for a lane that did not reach home's mirror of it, which is in the directory mirror.
func (m *merge) adviseArrival(err error, mirror string) error {
	hint := notice.Of("Carry the folder to the device, run ", notice.Run("graven lane send FOLDER --store LANE"), " there, and merge again.")
	switch carried := m.from.folder != ""; {
	case carried && (isUnusable(err) || errors.Is(err, base.ErrFork) || errors.Is(err, base.ErrNoVault)):
	case errors.Is(err, base.ErrDamaged):
		hint = notice.Of("Check the lane with: ", notice.Run("graven check --store %s", cli.Quote(cli.OneLine(m.from.store))))
	default:
		return err
	}
	if errors.Is(err, base.ErrDamaged) && cli.IsDirectory(mirror) {
		hint = notice.Of(hint, fmt.Sprintf("\nIf that does not help, remove home's mirror of the lane, %s.", cli.OneLine(mirror)))
	}
	return cli.WithHint(err, "Nothing of this lane was merged. ", hint)
}

func (m *merge) print(r *lanes.Report, warnings []string) error {
	conflicts := []uint64{}
	for _, c := range r.Conflicts {
		conflicts = append(conflicts, c.Seq)
		m.a.Talk("conflict %d: %s", c.Seq, cli.OneLine(c.Reason))
		if c.NeedsSubject && !c.Partial {
			m.a.Talk("Apply it with: %s", notice.Run("graven lane resolve %d --take lane --data-subject SUBJECT", c.Seq))
		}
		if c.UsesStandIn && !c.Partial {
			m.a.Talk("Home keeps encrypted copies that erasing a person does not reach. After the resolution, run: %s", notice.Run("graven shred --data-subject %s --reason TEXT", cli.Quote(c.StandIn())))
		}
	}
	if len(conflicts) > 0 {
		m.a.Talk("See both sides with: %s", notice.Run("graven lane conflicts"))
	}
	out := map[string]any{"lane": r.Name, "id": r.ID(), "applied": r.Applied, "conflicts": conflicts}
	if len(warnings) > 0 {
		out["warnings"] = warnings
	}
	return m.a.Print(out, func(w io.Writer) {
		fmt.Fprintf(w, "%s: %s applied, %s\n", r.Name, cli.CountOf(r.Applied, "transaction"), cli.CountOf(len(conflicts), "conflict"))
	})
}

// saveEvidence writes the two files that show a fork, and returns the error that names them.
func (m *merge) saveEvidence(ctx context.Context, f *lanes.Fork) error {
	name := filepath.Join(m.evidence, f.Name+".fork")
	if err := errors.Join(cli.WriteFile(ctx, name+".proof", cli.BytesTo(f.Proof)), cli.WriteFile(ctx, name+".checkpoint", cli.BytesTo(f.Checkpoint))); err != nil {
		return cli.WithHint(fmt.Errorf("%w; the evidence was not saved: %w", f, err), "Run the merge again with another --evidence DIR.")
	}
	return cli.WithHint(f, notice.Sprintf("Anyone can check the evidence:\n  graven verify %s --old %s --vkey %s\n%s",
		cli.Quote(name+".proof"), cli.Quote(name+".checkpoint"), cli.Quote(f.Key), target.ForkedLaneHint))
}
