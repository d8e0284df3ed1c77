package eventcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/events/eventfiling"
	"graven/internal/format/notice"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

func describe(s *events.Stream) string {
	return cli.OneLine(fmt.Sprintf("%s time=%s subject=%s class=%s", s.Name, cmp.Or(s.TimeField, "(automatic)"), cmp.Or(s.SubjectField, "(none)"), cmp.Or(s.Class, "(default)")))
}

// describeRules returns those that are not the defaults, or "".
func describeRules(s *events.Stream) string {
	var said []string
	for _, rule := range [][2]string{{"zone", s.Zone}, {"layout", s.Layout}, {"year", s.Year}, {"list", s.List}} {
		if rule[1] != "" {
			said = append(said, fmt.Sprintf("%s=%q", rule[0], rule[1]))
		}
	}
	if s.Compress {
		said = append(said, "compress=true")
	}
	if s.Version != events.Version {
		said = append(said, "rules=0.3.0")
	}
	return strings.Join(said, " ")
}

func setCommand(a *cli.App) *cobra.Command {
	var asked events.Stream
	cmd := &cobra.Command{
		Use:   "set STREAM [--compress] [--zone ZONE] [--time-field FIELD] [--subject-field FIELD] [--class CLASS]",
		Short: "Set how a stream's events are read and kept",
		Long: "Change how later events of a stream are filed, and create the stream if it is new. Stored events stay as they\n" +
			"are. A flag that is left out keeps its setting. An empty value restores the default, except that --class and\n" +
			"--subject-field refuse it, because it would drop a protection. A dot in FIELD leads into an object. The stream\n" +
			"also gets the newest rules for reading times, even without a flag.\n\n" +
			"Common fields and forms of times need no setting. --time-layout has these directives:\n" +
			"  %Y %y  year          %m %b  month, its name   %d  day      %a  weekday   %F  %Y-%m-%d\n" +
			"  %H %I  hour          %p     AM or PM          %M  minute   %S  second    %T  %H:%M:%S\n" +
			"  %f     fraction      %z     zone              %s  seconds or smaller units since 1970\n\n" +
			"--class binds a retention class to the stream. With an encrypted class, graven dispose frees the space of\n" +
			"expired events, and --subject-field lets graven shred erase the events of one person.",
		Example: "  graven events set app --time-field meta.logged_at --compress\n" +
			"  graven events set erp --zone Europe/Berlin --time-layout '%d/%m/%Y %H:%M:%S'\n" +
			"  graven retention set audit --keep 1y --encrypt\n  graven events set app --class audit --subject-field user",
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			asked.Name, asked.Version = argv[0], events.Version
			if err := cmp.Or(checkName(asked.Name), cli.RefuseEmpty(cmd, "class")); err != nil {
				return err
			}
			if err := cmp.Or(asked.Validate(asked.Settings), eventfiling.CheckZone(asked.Zone)); err != nil {
				return cli.Usage("%w", err)
			}
			return target.WithLedger(cmd.Context(), a, false, func(v target.Ledger) error {
				s, err := set(cmd.Context(), a, v, &asked, cmd.Flags().Changed)
				if err != nil {
					return err
				}
				if rules := describeRules(s); rules != "" {
					a.Talk("note: later events have %s", rules)
				}
				if s.Year != "" {
					a.Talk("note: --year applies to all later times without a year; before the stream gets live events, remove it with: %s", notice.Run("graven events set %s --year ''", s.Name))
				}
				return a.Print(s, func(w io.Writer) { fmt.Fprintln(w, describe(s)) })
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&asked.TimeField, "time-field", "", "the field that has the time of an event")
	f.StringVar(&asked.Layout, "time-layout", "", "the form of times that are not recognised, such as '%d/%m/%Y %H:%M:%S'")
	f.StringVar(&asked.Zone, "zone", "", "the zone of times that name none, such as Europe/Berlin, UTC or +05:30")
	f.StringVar(&asked.Year, "year", "", "the year of times that name none, such as 2019, or 2019-07 for twelve months from July")
	f.StringVar(&asked.List, "list-field", "", "the member of a wrapper object that has the events, or - to unwrap nothing")
	f.BoolVar(&asked.Compress, "compress", false, "store later batches as gzip; --compress=false ends that")
	f.StringVar(&asked.SubjectField, "subject-field", "", "the field that names the person whom an event is about; requires an encrypted class")
	f.StringVar(&asked.Class, "class", "", "the retention class of later events")
	return cmd
}

func replaceIf[T any](given bool, setting *T, value T) {
	if given {
		*setting = value
	}
}

func set(ctx context.Context, a *cli.App, v target.Ledger, asked *events.Stream, given func(flag string) bool) (*events.Stream, error) {
	overview, err := v.Retention().Overview(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(overview.Classes, func(c retention.Class) bool { return c.Name == asked.Class })
	if asked.Class != "" && i < 0 {
		create := notice.Of("Create it first: ", notice.Run("graven retention set %s --keep PERIOD", cli.Quote(cli.OneLine(asked.Class))))
		if asked.SubjectField != "" {
			create = notice.Of(create, " --encrypt")
		}
		return nil, cli.WithHint(fmt.Errorf("class %q: %w", asked.Class, base.ErrNotFound), create)
	}
	s, err := target.OpenStream(ctx, a, v, asked.Name, nil)
	if err != nil {
		return nil, err
	}
	if asked.Class != "" && asked.Class != s.Class {
		if err := bind(ctx, a, v, asked); err != nil {
			return nil, err
		}
		if c := overview.Classes[i]; c.Expires() && !c.Encrypt && !c.FreeExpired {
			a.Talk("warning: class %s is not encrypted, so the space of expired events is freed only after the class is closed, or if it has --free-expired", c.Name)
		}
	}
	settings := *s
	settings.Version = events.Version
	replaceIf(given("time-field"), &settings.TimeField, asked.TimeField)
	replaceIf(given("time-layout"), &settings.Layout, asked.Layout)
	replaceIf(given("zone"), &settings.Zone, asked.Zone)
	replaceIf(given("year"), &settings.Year, asked.Year)
	replaceIf(given("list-field"), &settings.List, asked.List)
	replaceIf(given("compress"), &settings.Compress, asked.Compress)
	changesTimes := !settings.Automatic() && settings.Rules != s.Rules || settings.TimeField != s.TimeField
	if changesTimes && hasEvents(v, s.Name) {
		a.Talk("note: the stream's stored events keep their times; to read a file again, add it to a new stream")
	}
	if given("subject-field") {
		if asked.SubjectField != s.SubjectField && hasEvents(v, s.Name) {
			a.Talk("warning: the stream's stored events stay as they are, so erasing a person by this field does not reach them")
		}
		settings.SubjectField = asked.SubjectField
	}
	return target.OpenStream(ctx, a, v, asked.Name, &settings)
}

// hasEvents reports whether a stream is known to have a batch.
func hasEvents(v target.Ledger, name string) bool {
	for _, err := range v.View().List(ledger.Query{Prefix: []byte(events.KeyPrefix(name))}) {
		return err == nil
	}
	return false
}

func bind(ctx context.Context, a *cli.App, v target.Ledger, s *events.Stream) error {
	by, err := target.Author(a, v, "")
	if err != nil {
		return err
	}
	prefix := events.KeyPrefix(s.Name)
	if _, err = v.Retention().Bind(ctx, retention.Binding{Class: s.Class, Scope: retention.Scope{Kind: retention.OfPrefix, Value: prefix}}, by); err != nil {
		return cli.WithHint(err, notice.Sprintf("For more options, use: %s", notice.Run("graven retention bind %s --prefix %s", s.Class, cli.Quote(prefix))))
	}
	return nil
}
