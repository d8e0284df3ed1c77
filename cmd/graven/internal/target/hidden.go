package target

import (
	"graven"
	"graven/client"
	"graven/record"
)

// HiddenVersions returns the names of the versions that were deleted through S3, with the record of each delete.
func HiddenVersions(w View) (map[string]uint64, error) {
	hidden := map[string]uint64{}
	if w.Seq() == 0 { // a server would take it for the newest position
		return hidden, nil
	}
	switch w := w.(type) {
	case laneView:
		return HiddenVersions(StoredView{w.both.Home()})
	case StoredView:
		for e, err := range w.In(record.SpaceHidden).List(graven.Query{}) {
			if err != nil {
				return nil, err
			}
			hidden[string(e.Key)] = e.Seq
		}
	case *remoteView:
		for it, err := range w.Client.List(w.ctx, record.RangeSubject{Space: record.SpaceHidden, At: w.pos}, client.ListOptions{}) {
			if err != nil {
				return nil, Answered(err)
			}
			hidden[string(it.Key)] = it.Seq
		}
	}
	return hidden, nil
}
