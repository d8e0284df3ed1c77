package sql

import (
	"slices"
	"strconv"

	"graven/internal/sql/datetime"
	"graven/internal/sql/types"
)

// FormatValue returns the text that the session's client sees for a value that is not NULL. It follows TimeZone,
// DateStyle, IntervalStyle, extra_float_digits and bytea_output.
func (s *Session) FormatValue(t types.Type, v any) string {
	if !datetime.AffectsOutput(t) {
		return types.Format(t, v)
	}
	return s.style(t).Format(t, v)
}

// FormatISO is [Session.FormatValue] for programs that parse the text: of the settings, only the time zone applies.
func (s *Session) FormatISO(t types.Type, v any) string {
	if t.Kind != types.TimestampTZ {
		return types.Format(t, v)
	}
	return datetime.Style{Zone: s.zone()}.Format(t, v)
}

// ParseValue reads the text that the session's client sends for a value. It follows TimeZone, DateStyle and IntervalStyle.
func (s *Session) ParseValue(t types.Type, text string) (any, error) {
	switch {
	case t.Elem().IsRegistered():
		names, err := types.Parse(types.Type{Kind: types.Text, Array: t.Array}, text)
		if err != nil {
			return nil, err
		}
		return s.numbersOf(t.Kind, names)
	case !datetime.AffectsInput(t):
		return types.Parse(t, text)
	}
	style := s.style(t)
	if s.txn == nil { // no statement is running yet
		style.Now = s.db.opts.Now()
	}
	return style.Parse(t, text)
}

// zone is the session's time zone.
func (s *Session) zone() datetime.Zone {
	z, _ := datetime.LoadZone(s.settings["timezone"]) // SET has checked it
	return z
}

// style has the settings that affect the text of one type. It is asked for every value, so it looks up no others.
func (s *Session) style(t types.Type) (style datetime.Style) {
	switch t.Kind {
	case types.Float4, types.Float8:
		extra, _ := strconv.Atoi(s.settings["extra_float_digits"])
		style.FewerDigits = 1 - extra
	case types.Bytea:
		style.EscapeBytes = s.settings["bytea_output"] == "escape"
	case types.IntervalKind:
		style.Intervals = datetime.IntervalFormat(max(slices.Index(datetime.IntervalFormats, s.settings["intervalstyle"]), 0))
	default:
		if text := s.settings["datestyle"]; text != defaultDateStyle {
			style, _ = style.WithDateStyle(text, style)
		}
		style.Zone, style.Now = s.zone(), s.began()
	}
	return style
}
