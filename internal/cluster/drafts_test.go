package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

func TestAnErasureNamesUploadsOnOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 67, func(*Options, *base.Options) {}, "", "", "")
		l.encrypting("none")
		leader := l.leader()
		l.secret(leader, "key", "value", "ann")
		l.sameKeyrings(l.machines...)
		other := l.others(leader)[0]
		l.with(other, "beginning an upload", func(ctx context.Context, v *vault.Vault) error {
			d, err := v.Draft("u1")
			if err != nil {
				return err
			}
			return d.Write(ctx, "upload", []byte("scan"), strings.NewReader(`{"v":1,"key":"scan","dataSubject":"ann"}`))
		})
		var said string
		l.with(leader, "shredding", func(ctx context.Context, v *vault.Vault) error {
			report, err := retentionadmin.New(v).Shred(ctx, retention.ShredRequest{DataSubject: "ann", Change: officer})
			if !errors.Is(err, errreason.StaysReadable) {
				return fmt.Errorf("expected a refusal, got: %w", err)
			}
			said = strings.Join(notice.Texts(report.Warnings), "\n")
			return nil
		})
		if !strings.Contains(said, fmt.Sprintf(`upload u1 of the key "scan" on node %q`, other.member.Name)) || strings.Contains(said, "not searched") {
			t.Errorf("the warnings are:\n%s", said)
		}
	})
}

func TestANodeThatWasDownRemovesTheUploadsOfAShreddedSubject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 68, func(*Options, *base.Options) {}, "", "", "")
		l.encrypting("none")
		leader := l.leader()
		l.secret(leader, "key", "value", "ann")
		l.secret(leader, "other key", "value", "bob")
		l.sameKeyrings(l.machines...)
		other := l.others(leader)[0]
		upload := func(name, subject string, started time.Time) {
			l.with(other, "beginning an upload", func(ctx context.Context, v *vault.Vault) error {
				d, err := v.Draft(name)
				if err != nil {
					return err
				}
				text := fmt.Sprintf(`{"v":1,"key":"scan","dataSubject":%q,"started":%q}`, subject, started.Format(time.RFC3339Nano))
				return d.Write(ctx, "upload", []byte("scan"), strings.NewReader(text))
			})
		}
		expect := func(want string) {
			t.Helper()
			other.crash(true)
			l.start(other)
			names, err := l.replica(other).Drafts()
			if slices.Sort(names); err != nil || strings.Join(names, " ") != want {
				t.Errorf("the node has the uploads %q, %v; expected %s", names, err, want)
			}
		}
		early := time.Now()
		upload("ann", "ann", early)
		upload("ann-by-a-fast-clock", "ann", early.Add(time.Hour))
		upload("bob", "bob", early)
		upload("eve", "eve", early)
		other.crash(true)
		l.shred(leader, "ann")
		again := func(partial bool, want error) {
			l.with(leader, "shredding again", func(ctx context.Context, v *vault.Vault) error {
				_, err := retentionadmin.New(v).Shred(ctx, retention.ShredRequest{DataSubject: "ann", Partial: partial, Change: officer})
				if !errors.Is(err, want) {
					t.Errorf("a repeated shred gives %v, expected %v", err, want)
				}
				return nil
			})
		}
		again(false, errreason.StaysReadable) // it leaves no record that the node could apply
		again(true, nil)
		l.start(other)
		l.sameKeyrings(l.machines...)
		l.replica(other)
		synctest.Wait()
		again(false, nil)
		expect("bob eve")
		upload("later", "ann", time.Now().Add(time.Minute))
		upload("left-by-a-crash", "ann", early)
		expect("bob eve later")
	})
}
