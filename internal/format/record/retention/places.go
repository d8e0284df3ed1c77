package retention

// PlaceCount counts the values of one table, stream or prefix that a plan destroys.
type PlaceCount struct {
	// Kind and Name are as in [CoverageGroup]. Kind may also be "stream" or "other streams".
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Values counts versions. In a stream, each is a batch of events.
	Values uint64 `json:"values"`
	// Current is how many of them are current rows, or the current values of their keys.
	Current uint64 `json:"current"`
	// Events counts those in a stream's batches. It leaves out the Uncounted batches, which could not be read.
	Events    uint64 `json:"events,omitempty"`
	Uncounted uint64 `json:"uncounted,omitempty"`
}
