// Package events is the format of event streams (docs/format.md §54), as far as writers and verifiers share it.
//
// An event is one line. If the line is a JSON object it has fields, and otherwise it is text. A batch is a value of such
// lines that belong to one hour, under the key events/STREAM/HOUR/ID. It stores its times, or its media type and key have
// all the rules for them. So a batch can be checked without the stream's settings and without a database of zones.
//
// An event whose time is uncertain has a [Span], and a [Pointer] leads from the other hours of that span to its batch. A search
// with dates is therefore some ranges of keys. Whoever has their proofs, and the values that they name, has every event that
// may be of those dates, and can filter them without trusting an index:
//
//	search, err := events.NewSearch(events.Query{Stream: "app", Where: []string{"user=u-17"}})
//	if err != nil {
//		return err
//	}
//	var tally events.Tally
//	err = search.Scan(key, mediaType, value, &tally, func(e *events.Event) error {
//		_, err := fmt.Printf("%s\n", e.Line)
//		return err
//	})
//
// internal/console/verifier/events.js is a second implementation, and must reach the same results.
package events
