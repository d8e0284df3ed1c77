package trust

import (
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/duration"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
)

const gateHelp = "A valid proof may show that a key is absent, and may be years old. To use it as a gate, add:\n\n" +
	"  --present    the key has a value, or the list or count has a key; requires --subject\n" +
	"  --absent     the opposite; a deleted key is absent\n" +
	"  --max-age    the state was current at most this long ago, by the cosignatures that --policy or\n" +
	"               --cosigner requires, and otherwise by the log's newest commit. Time stamps do not\n" +
	"               count, and a past state is as old as that state. A server has a quiet log cosigned\n" +
	"               again every 10 minutes.\n\n" +
	"These apply to the proofs of keys, lists, counts and histories. Any other file fails.\n\n"

// gateDemand has the flags of verify that make it a gate.
type gateDemand struct {
	present, absent bool
	maxAge          string
	limit           time.Duration // maxAge, once it is parsed
}

func (d *gateDemand) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&d.present, "present", false, "require that the key in --subject has a value")
	f.BoolVar(&d.absent, "absent", false, "require that the key in --subject has no value")
	f.StringVar(&d.maxAge, "max-age", "", "reject a proof whose state is older than this, such as 1h or 7d")
}

func (d *gateDemand) parse(subject string) (err error) {
	switch {
	case d.present && d.absent:
		return cli.Usage("--present and --absent cannot be used together")
	case (d.present || d.absent) && subject == "":
		return cli.Usage("--present and --absent require --subject, because a proof about any other key would pass too")
	case d.maxAge == "":
		return nil
	}
	if d.limit, err = duration.Fixed(d.maxAge); err != nil {
		return cli.Usage("--max-age: %w", err)
	}
	if d.limit <= 0 {
		return cli.Usage("--max-age %s: expected a positive duration, such as 1h or 7d", d.maxAge)
	}
	return nil
}

// check adds what it has checked to the verdict.
func (d gateDemand) check(r *proof.Result, t trust, now time.Time, v *timeVerdict) (err error) {
	if d.present {
		err = r.CheckPresent()
	} else if d.absent {
		err = r.CheckAbsent()
	}
	if err != nil || d.limit == 0 {
		return err
	}
	dating, err := r.CheckAge(now, d.limit, t.cosigner...)
	if err != nil {
		return cli.WithHint(err, "Check this machine's clock, and get a proof of the current state from the server with ", notice.Run("graven prove --cosigned"),
			". A log without new writes stays fresh only through a witness that --policy requires.")
	}
	v.age = map[string]any{"time": cli.FormatTime(dating.Time), "by": dating.By}
	v.say("Also checked: the proof is at most %s old. It dates from %v.", d.maxAge, dating)
	return nil
}

// refuse returns an error if a flag was given for a kind of file to which none applies.
func (d gateDemand) refuse(name, kind string) error {
	if d == (gateDemand{}) {
		return nil
	}
	return cli.Usage("%s is %s; --present, --absent and --max-age do not apply to it", name, kind)
}
