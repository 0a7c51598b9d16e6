package orders

import (
	"context"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"
)

func TestServerHasKeyOfInitFile(t *testing.T) {
	ctx := context.Background()
	lockholm, err := testcontainers.Run(ctx, "registry.example.com/lockholm:0.3.0",
		testcontainers.WithEnv(map[string]string{"LOCKHOLM_DEV_OPEN": "1", "LOCKHOLM_INIT": "/init.yaml"}),
		testcontainers.WithFiles(testcontainers.ContainerFile{
			HostFilePath: "../init.yaml", ContainerFilePath: "/init.yaml", FileMode: 0o644,
		}),
		testcontainers.WithExposedPorts("4566/tcp"),
		testcontainers.WithWaitStrategy(wait.ForHTTP("/healthz").WithPort("4566/tcp")),
	)
	testcontainers.CleanupContainer(t, lockholm)
	if err != nil {
		t.Fatal(err)
	}
	endpoint, err := lockholm.PortEndpoint(ctx, "4566/tcp", "http")
	if err != nil {
		t.Fatal(err)
	}
	client := kms.New(kms.Options{
		BaseEndpoint: aws.String(endpoint),
		Region:       "us-east-1",
		Credentials:  credentials.NewStaticCredentialsProvider("test", "test", ""),
	})
	if _, err := client.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: aws.String("alias/orders")}); err != nil {
		t.Fatal(err)
	}
}
