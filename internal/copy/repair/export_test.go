package repair

const RepairsFile = repairsFile

type Wanted = wanted

type OpenDemand = openDemand

func (d *openDemand) List() *[]wanted { return &d.list }

func (d *openDemand) Full(began, threshold uint64) int { return d.full(began, threshold) }

var ErrNotInCopy = errNotInCopy
