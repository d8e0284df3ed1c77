package events

import "time"

// Census is what a vault says about its streams. Nothing in it is verified.
type Census struct {
	Streams []Activity `json:"streams"`
	// Elsewhere is nil unless the census is for a query. A server of 0.3.0 never gives it.
	Elsewhere *Elsewhere `json:"elsewhere,omitempty"`
}

// Activity is a stream with its last arrival.
type Activity struct {
	Stream
	// LastArrival is the time of the record that wrote the newest batch. It is zero if there is none, or if it is unknown.
	LastArrival time.Time `json:"last_arrival,omitzero"`
}

// Elsewhere counts the events that are filed outside the hours of a query, and may yet have happened within them.
type Elsewhere struct {
	Untimed  uint64 `json:"untimed"`  // events that are filed under their arrival
	Unsure   uint64 `json:"unsure"`   // events whose year or date was guessed
	Zoneless uint64 `json:"zoneless"` // events that were read as UTC, and that another zone would move into the query's hours
	// Unexamined are the batches that may have more such events. They could not be read, or reading them would take too long.
	Unexamined uint64 `json:"unexamined"`
}

func (e *Elsewhere) doubts() (says sentences) {
	if e == nil {
		return sentences{"NOT COUNTED: events that are filed under other hours because their time was not read. A search without dates counts them."}
	}
	says.count("NOT SEEN: events without a time of their own, which arrived in other hours and may belong to these: %d.", e.Untimed)
	says.count("NOT SEEN: events with a guessed year or date, which are filed under other hours and may belong to these: %d.", e.Unsure)
	says.count("NOT SEEN: events without a known zone, which are filed under nearby hours and may belong to these: %d.", e.Zoneless)
	says.count("NOT COUNTED: batches of other hours that were not examined for missing or guessed times: %d.", e.Unexamined)
	if len(says) > 0 {
		says = append(says, "The count of other hours is the vault's own, and may include erased events. A search without dates reads and verifies all hours.")
	}
	return says
}
