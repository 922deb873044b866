package cli

import (
	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/backup/objects"
)

func storeFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "s3-endpoint", Usage: "`URL` of an S3-compatible service (or set $AWS_ENDPOINT_URL)"},
		&cli.StringFlag{Name: "s3-region", Usage: "S3 `REGION` (or set $AWS_REGION)"},
		&cli.BoolFlag{Name: "s3-instance-metadata", DisableDefaultText: true, EnvVars: []string{"VEDETTE_BACKUP_S3_INSTANCE_METADATA"},
			Usage: "get S3 credentials from the cloud's instance metadata service"},
	}
}

// storeOptions reads storeFlags.
func storeOptions(c *cli.Context) objects.Options {
	return objects.Options{Endpoint: c.String("s3-endpoint"), Region: c.String("s3-region"),
		InstanceMetadata: c.Bool("s3-instance-metadata")}
}
