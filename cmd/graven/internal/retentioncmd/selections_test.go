package retentioncmd

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/record/retention"
)

func TestOnlyAnExistingHoldCountsAsPlaced(t *testing.T) {
	t.Parallel()
	scopes := []retention.Scope{{Kind: retention.OfTable, Value: "a"}, {Kind: retention.OfTable, Value: "b"}}
	for refusal, want := range map[error]error{errreason.With(base.ErrConflict, errreason.AlreadyHeld): nil, base.ErrConflict: base.ErrConflict} {
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		if err := keepEach(cmd, &cli.App{Err: io.Discard}, scopes, func(context.Context, step) error { return refusal }); !errors.Is(err, want) {
			t.Errorf("a refusal with the reasons %q gives %v, expected %v", errreason.Of(refusal), err, want)
		}
	}
}
