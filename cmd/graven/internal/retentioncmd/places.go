package retentioncmd

import (
	"fmt"
	"io"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/record/retention"
)

// printPlaces writes a line for each table, stream and prefix of a plan.
func printPlaces(w io.Writer, list []retention.PlaceCount) {
	for _, p := range list {
		field(w, "in", "%s", placeText(p))
	}
}

func placeText(p retention.PlaceCount) string {
	name, versions := p.Kind, cli.CountOf(p.Values, "version")
	if p.Name != "" {
		name += " " + cli.OneLine(p.Name)
	}
	switch p.Kind {
	case "table", "dropped table", "other tables":
		return fmt.Sprintf("%s: %s, %s in all", name, cli.CountOf(p.Current, "current row"), versions)
	case "stream", "other streams":
		if p.Uncounted > 0 && p.Events == 0 {
			return fmt.Sprintf("%s: an unknown number of events, in batches that could not be read (%d)", name, p.Uncounted)
		}
		text := name + ": " + cli.CountOf(p.Events, "event")
		if p.Uncounted > 0 {
			text += fmt.Sprintf(", and those in the batches that could not be read (%d of %d)", p.Uncounted, p.Values)
		}
		return text
	case "prefix", "other prefixes":
		if name == "prefix" {
			name = "keys without a slash"
		}
		return fmt.Sprintf("%s: %s, %s in all", name, cli.CountOf(p.Current, "current value"), versions)
	case "companions":
		name = "reasons, metadata and other companions"
	}
	return name + ": " + cli.CountOf(p.Values, "value")
}
