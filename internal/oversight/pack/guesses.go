package pack

// Guesses counts the events of a search's package before version 5 that its search could not read in full. It selects by an event's
// time alone, and reads only the fields of JSON.
type Guesses struct {
	Untimed   uint64 `json:"untimed"`             // they have no time of their own
	Unsure    uint64 `json:"unsure,omitempty"`    // their year or date was guessed
	Zoneless  uint64 `json:"zoneless,omitempty"`  // their time was read as UTC
	Continued uint64 `json:"continued,omitempty"` // they take the time of an earlier line
	Text      uint64 `json:"text,omitempty"`      // they are not JSON objects, and the query names a field
}
