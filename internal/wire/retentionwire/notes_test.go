package retentionwire

import (
	"context"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"graven/internal/wire/ledgerpb"
)

// Release 0.3.0 refuses a request with a field that it does not know.
func TestAskingForNotesLeavesTheRequestAsItIs(t *testing.T) {
	for _, r := range []connect.AnyRequest{connect.NewRequest(&ledgerpb.GetRequest{}), connect.NewRequest(&ledgerpb.ProveRequest{})} {
		_, err := CollectNotes(func(context.Context, connect.AnyRequest) (connect.AnyResponse, error) {
			return connect.NewResponse(&ledgerpb.GetResponse{}), nil
		})(new(Notes).Collecting(t.Context()), r)
		if err != nil || !WantsNotes(r.Header()) || proto.Size(r.Any().(proto.Message)) != 0 {
			t.Errorf("request {%v}, header %v, error %v", r.Any(), r.Header(), err)
		}
	}
}
