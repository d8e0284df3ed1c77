package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"graven"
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
		said := strings.Join(l.shred(leader, "ann").Warnings, "\n")
		if !strings.Contains(said, fmt.Sprintf(`upload u1 of the key "scan" on node %q`, other.member.Name)) || strings.Contains(said, "not searched") {
			t.Errorf("the warnings are:\n%s", said)
		}
	})
}
