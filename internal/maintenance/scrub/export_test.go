package scrub

func (s *Scrubber) Debt() *float64 { return &s.debt }

func (s *Scrubber) State() *scrubState { return &s.state }

type ScrubState = scrubState

type ScrubFinding = scrubFinding

const ScrubQuantum = scrubQuantum

const ScrubPatience = scrubPatience

func (s *Scrubber) Begin() { s.begin() }

func (s *Scrubber) Save() { s.save() }

func (s *scrubState) Append(dst []byte) []byte { return s.append(dst) }

var ParseScrub = parseScrub
