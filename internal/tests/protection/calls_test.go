package protection

import (
	"errors"
	"fmt"
	"net/http"
	"path"

	"connectrpc.com/connect"

	"graven/internal/format/record"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// message returns the write as a request of gRPC. upload is the id of its value, if that was sent ahead.
func (w write) message(upload string) *ledgerpb.CommitRequest {
	put, add := &ledgerpb.Put{Key: w.key, Value: &ledgerpb.Put_Bytes{Bytes: w.text}}, &ledgerpb.Append{Value: &ledgerpb.Append_Bytes{Bytes: w.text}}
	if upload != "" {
		put.Value, add.Value = &ledgerpb.Put_Upload{Upload: upload}, &ledgerpb.Append_Upload{Upload: upload}
	}
	ops := []*ledgerpb.Op{{Op: &ledgerpb.Op_Put{Put: put}}}
	if w.key == "" {
		ops[0].Op = &ledgerpb.Op_Append{Append: add}
	} else if w.text == nil {
		ops[0].Op = &ledgerpb.Op_Delete{Delete: &ledgerpb.Delete{Key: w.key}}
	}
	if w.reason != "" {
		reason := &ledgerpb.Append{Type: record.TypeReason, Value: &ledgerpb.Append_Text{Text: w.reason}}
		ops = append(ops, &ledgerpb.Op{Op: &ledgerpb.Op_Append{Append: reason}})
	}
	return &ledgerpb.CommitRequest{Vault: "main", Class: w.class, DataSubject: w.subject, Ops: ops}
}

func (h *history) grpc() ledgerpbconnect.LedgerServiceClient {
	return ledgerpbconnect.NewLedgerServiceClient(h.http2, h.api.URL, connect.WithGRPC())
}

func (h *history) call(message *ledgerpb.CommitRequest) ([]string, error) {
	request := connect.NewRequest(message)
	request.Header().Set("Authorization", "Bearer "+token)
	answer, err := h.grpc().Commit(h.T.Context(), request)
	if err != nil {
		return nil, err
	}
	return answer.Msg.Warnings, nil
}

func byCall(h *history, w write) ([]string, error) { return h.call(w.message("")) }

func byStream(h *history, w write) ([]string, error) {
	stream := h.grpc().CommitStream(h.T.Context())
	defer stream.CloseResponse()
	stream.RequestHeader().Set("Authorization", "Bearer "+token)
	h.Must(errors.Join(stream.Send(w.message("")), stream.CloseRequest()))
	answer, err := stream.Receive()
	if h.Must(err); answer.Code != "" {
		return nil, errors.New(answer.Message)
	}
	return answer.Receipt.Warnings, nil
}

func byUpload(h *history, w write) ([]string, error) {
	url := h.api.URL + "/uploads/main"
	r := h.request(http.MethodPost, url, write{filing: filing{class: w.class}})
	r.Header.Set("Upload-Length", fmt.Sprint(len(w.text)))
	created, _, err := h.send(r)
	h.Must(err)
	id, last := path.Base(created.Get("Location")), len(w.text)-1
	for i, part := range [][]byte{w.text[:last], w.text[last:]} {
		r = h.request(http.MethodPatch, url+"/"+id, write{text: part})
		r.Header.Set("Upload-Offset", fmt.Sprint(i*last))
		_, _, err = h.send(r)
		h.Must(err)
	}
	warnings, err := h.call(w.message(id))
	if err != nil {
		_, _, _ = h.send(h.request(http.MethodDelete, url+"/"+id, write{})) // a refusal may have ended the upload
	}
	return warnings, err
}
