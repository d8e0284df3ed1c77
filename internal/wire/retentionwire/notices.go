package retentionwire

import (
	"graven/internal/format/notice"
	"graven/internal/util/slicex"
	"graven/internal/wire/ledgerpb"
)

// Notices returns the data of the notices in reports, for the field of that name.
func Notices(reports ...any) []*ledgerpb.Notice {
	return slicex.Map(notice.Details(reports...), func(d notice.Detail) *ledgerpb.Notice {
		lines := slicex.Map(d.Commands, func(c notice.Command) string { return c.Line })
		return &ledgerpb.Notice{Text: d.Text, Kind: string(d.Kind), Vault: d.Vault, Commands: lines}
	})
}

// WithNotices gives the notices of a decoded report the result of [Notices].
func WithNotices[R any](report *R, notices []*ledgerpb.Notice) *R {
	notice.Restore(report, slicex.Map(notices, func(m *ledgerpb.Notice) notice.Detail {
		commands := slicex.Map(m.Commands, func(line string) notice.Command { return notice.Command{Line: line} })
		return notice.Detail{Text: m.Text, Kind: notice.Kind(m.Kind), Vault: m.Vault, Commands: commands}
	}))
	return report
}
