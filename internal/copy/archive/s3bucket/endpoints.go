package s3bucket

//lint:file-ignore SA1019 only the deprecated resolver reaches all clients that get credentials

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
)

// endpoints finds the configured address of each service.
type endpoints struct {
	getenv       func(string) string
	profile      config.SharedConfig
	profileFirst bool
}

// choose returns a setting from the variables or the profile.
func (e *endpoints) choose(variable, profile string) string {
	if e.profileFirst {
		return cmp.Or(profile, variable)
	}
	return cmp.Or(variable, profile)
}

// of returns the address for the id of a service, or "" for that of AWS.
func (e *endpoints) of(service string) string {
	variable := "AWS_ENDPOINT_URL_" + strings.ToUpper(strings.ReplaceAll(service, " ", "_"))
	own, _, _ := e.profile.GetServiceBaseEndpoint(context.Background(), service) // it never fails
	return e.choose(cmp.Or(e.getenv(variable), e.getenv("AWS_ENDPOINT_URL")), cmp.Or(own, e.profile.BaseEndpoint))
}

// fips reports whether the FIPS endpoints of AWS are required.
func (e *endpoints) fips() (bool, error) {
	const variable = "AWS_USE_FIPS_ENDPOINT"
	ofProfile := ""
	if state := e.profile.UseFIPSEndpoint; state != aws.FIPSEndpointStateUnset {
		ofProfile = strconv.FormatBool(state == aws.FIPSEndpointStateEnabled)
	}
	on, err := strconv.ParseBool(cmp.Or(e.choose(strings.ToLower(e.getenv(variable)), ofProfile), "false"))
	if err != nil {
		return false, fmt.Errorf("%s is %q, expected true or false", variable, e.getenv(variable))
	}
	return on, nil
}

// ResolveEndpoint serves the clients that the SDK builds to get credentials, such as that of STS. The SDK builds them
// before it reads AWS_ENDPOINT_URL, so they would otherwise send a private deployment's token to AWS.
func (e *endpoints) ResolveEndpoint(service, region string, _ ...any) (aws.Endpoint, error) {
	url := e.of(service)
	if url == "" {
		return aws.Endpoint{}, &aws.EndpointNotFoundError{}
	}
	return aws.Endpoint{URL: url, SigningRegion: region, HostnameImmutable: true, Source: aws.EndpointSourceCustom}, nil
}

// install is an option for loading the SDK's configuration.
func (e *endpoints) install(o *config.LoadOptions) error {
	o.EndpointResolverWithOptions = e
	return nil
}

func profileOf(loaded aws.Config) config.SharedConfig {
	for _, source := range loaded.ConfigSources {
		if p, ok := source.(config.SharedConfig); ok {
			return p
		}
	}
	return config.SharedConfig{}
}
