package safeguards

import (
	"graven/record/stamping"
	"graven/server/ledgerpb"
)

// ReleaseHeader, with the value "true", asks GetStatus for the store's oldest release. It is not a field of the request,
// because older servers refuse unknown fields.
const ReleaseHeader = "Graven-Oldest-Release"

// NewStoreHeader is "true" in the answer of GetStatus if the store's creator is known and the answer names no later release.
const NewStoreHeader = "Graven-New-Store"

// StampMessage returns a stamp for a server's status, or nil for nil.
func StampMessage(s *stamping.Stamp) *ledgerpb.TimeStamp {
	if s == nil {
		return nil
	}
	return &ledgerpb.TimeStamp{
		Kind: string(s.Kind), Hash: s.Hash, From: s.From, To: s.To, Time: timeOf(s.Time), Expires: timeOf(s.Expires),
		Url: s.URL, Authority: s.Authority, Seq: s.Seq,
	}
}

// StampOf undoes [StampMessage].
func StampOf(m *ledgerpb.TimeStamp) *stamping.Stamp {
	if m == nil {
		return nil
	}
	return &stamping.Stamp{
		Kind: stamping.Kind(m.Kind), Hash: m.Hash, From: m.From, To: m.To, Time: m.Time.AsTime(), Expires: m.Expires.AsTime(),
		URL: m.Url, Authority: m.Authority, Seq: m.Seq,
	}
}
