// Command go-client calls STS with the AWS SDK for Go v2, and prints the caller's ARN. Like many programs, it
// passes its own HTTP client to the SDK.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

func main() {
	ctx := context.Background()
	settings, err := config.LoadDefaultConfig(ctx, config.WithHTTPClient(&http.Client{}))
	if err != nil {
		log.Fatal(err)
	}
	caller, err := sts.NewFromConfig(settings).GetCallerIdentity(ctx, nil)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(*caller.Arn)
}
