package interop

import (
	"slices"
	"testing"

	"google.golang.org/grpc"
	reflection "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// TestGRPCReflection does what grpcurl does: it lists the services, fetches their descriptors, and
// calls a method with messages built from those alone. The two versions share their wire format.
func TestGRPCReflection(t *testing.T) {
	conn := connect(t, shared)
	for _, version := range []string{"v1", "v1alpha"} {
		stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/grpc.reflection."+version+".ServerReflection/ServerReflectionInfo")
		if err != nil {
			t.Fatal(err)
		}
		var client reflection.ServerReflection_ServerReflectionInfoClient = &grpc.GenericClientStream[reflection.ServerReflectionRequest, reflection.ServerReflectionResponse]{ClientStream: stream}
		ask := func(q *reflection.ServerReflectionRequest) *reflection.ServerReflectionResponse {
			if err := client.Send(q); err != nil {
				t.Fatal(err)
			}
			a, err := client.Recv()
			if err != nil || a.GetErrorResponse() != nil {
				t.Fatalf("%s: %v: %v, %v", version, q, a, err)
			}
			return a
		}
		var set descriptorpb.FileDescriptorSet
		services := ask(&reflection.ServerReflectionRequest{MessageRequest: &reflection.ServerReflectionRequest_ListServices{}}).GetListServicesResponse().GetService()
		for _, s := range services {
			a := ask(&reflection.ServerReflectionRequest{MessageRequest: &reflection.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: s.Name}})
			for _, raw := range a.GetFileDescriptorResponse().GetFileDescriptorProto() {
				file := new(descriptorpb.FileDescriptorProto)
				if err := proto.Unmarshal(raw, file); err != nil {
					t.Fatal(err)
				}
				if !slices.ContainsFunc(set.File, func(f *descriptorpb.FileDescriptorProto) bool { return f.GetName() == file.GetName() }) {
					set.File = append(set.File, file)
				}
			}
		}
		files, err := protodesc.NewFiles(&set)
		if err != nil || len(services) != 6 {
			t.Fatalf("%s: %v, %v", version, services, err)
		}
		found, err := files.FindDescriptorByName("graven.v1.LedgerService.GetStatus")
		if err != nil {
			t.Fatal(err)
		}
		method := found.(protoreflect.MethodDescriptor)
		in, out := dynamicpb.NewMessage(method.Input()), dynamicpb.NewMessage(method.Output())
		if err := protojson.Unmarshal([]byte(`{"vault":"main"}`), in); err != nil {
			t.Fatal(err)
		}
		err = conn.Invoke(withToken(t.Context(), shared), "/graven.v1.LedgerService/GetStatus", in, out)
		if name := out.Get(method.Output().Fields().ByName("name")).String(); err != nil || name != "main" {
			t.Errorf("%s: %v, %v", version, out, err)
		}
	}
}
