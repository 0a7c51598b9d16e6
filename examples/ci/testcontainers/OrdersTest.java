import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import org.junit.jupiter.api.Test;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.wait.strategy.Wait;
import org.testcontainers.utility.MountableFile;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.StaticCredentialsProvider;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.kms.KmsClient;

class OrdersTest {
    @Test
    void serverHasKeyOfInitFile() {
        try (GenericContainer<?> lockholm = new GenericContainer<>("registry.example.com/lockholm:0.3.0")
                .withEnv("LOCKHOLM_DEV_OPEN", "1")
                .withEnv("LOCKHOLM_INIT", "/init.yaml")
                .withCopyFileToContainer(MountableFile.forHostPath("../init.yaml", 0644), "/init.yaml")
                .withExposedPorts(4566)
                .waitingFor(Wait.forHttp("/healthz").forPort(4566))) {
            lockholm.start();
            URI endpoint = URI.create("http://" + lockholm.getHost() + ":" + lockholm.getMappedPort(4566));
            try (KmsClient kms = KmsClient.builder()
                    .endpointOverride(endpoint)
                    .region(Region.US_EAST_1)
                    .credentialsProvider(StaticCredentialsProvider.create(AwsBasicCredentials.create("test", "test")))
                    .build()) {
                assertTrue(kms.describeKey(key -> key.keyId("alias/orders")).keyMetadata().enabled());
            }
        }
    }
}
