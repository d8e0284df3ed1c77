package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"graven"
	"graven/internal/format/errreason"
	"graven/record/retention"
)

func TestAnErasureNamesUploadsOnOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 67, func(*Options, *graven.Options) {}, "", "", "")
		l.encrypting("none")
		leader := l.leader()
		l.secret(leader, "key", "value", "ann")
		l.sameKeyrings(l.machines...)
		other := l.others(leader)[0]
		l.with(other, "beginning an upload", func(ctx context.Context, v *graven.Vault) error {
			d, err := v.Draft("u1")
			if err != nil {
				return err
			}
			return d.Write(ctx, "upload", []byte("scan"), strings.NewReader(`{"v":1,"key":"scan","dataSubject":"ann"}`))
		})
		var said string
		l.with(leader, "shredding", func(ctx context.Context, v *graven.Vault) error {
			report, err := v.Retention().Shred(ctx, retention.ShredRequest{DataSubject: "ann", Change: officer})
			if !errors.Is(err, errreason.StaysReadable) {
				return fmt.Errorf("expected a refusal, got: %w", err)
			}
			said = strings.Join(report.Warnings, "\n")
			return nil
		})
		if !strings.Contains(said, fmt.Sprintf(`upload u1 of the key "scan" on node %q`, other.member.Name)) || strings.Contains(said, "not searched") {
			t.Errorf("the warnings are:\n%s", said)
		}
	})
}
