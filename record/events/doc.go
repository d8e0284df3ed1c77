// Package events is the format of event streams (docs/format.md §54), as far as writers and verifiers share it.
//
// An event is one line. If the line is a JSON object it has fields, and otherwise it is text. A batch is a value of such
// lines that belong to one hour, under the key events/STREAM/HOUR/ID. Its media type and its key have all the rules for its
// times, so a batch can be checked without the stream's settings and without a database of zones.
//
// A search of some hours is therefore a range of keys. Whoever has a proof of that range, and the values that it names,
// has every event of those hours, and can filter them without trusting an index:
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
// console/verifier/events.js is a second implementation, and must reach the same results.
package events
