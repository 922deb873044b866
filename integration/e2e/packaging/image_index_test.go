package packaging

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// newPackagingDir returns a sandbox without Docker. $DEPLOY is copied to deploy, and the script fake stands in for
// the binary of version 9.8.7.
func newPackagingDir(t *testing.T) *sandbox {
	s := &sandbox{t: t, dir: t.TempDir()}
	s.write("fake", "#!/bin/sh\necho vedette 9.8.7+20300101.abcdef12\n")
	s.sh(`chmod +x fake; cp -RL "$DEPLOY" deploy; cp "$DEPLOY/../sentinel.conf.example" .; mkdir out`)
	return s
}

// skopeo finds each architecture's image in the index, with the ID that docker load gives it.
func TestImageIndex(t *testing.T) {
	harness.Need(t, "skopeo")
	harness.Parallel(t)
	s := newPackagingDir(t)
	s.sh(`for arch in amd64 arm64; do echo "# $arch" >> fake; deploy/package.sh ./fake $arch out; done`)
	s.sh(`deploy/image-index.sh vedette-1.oci.tar out/*.image.tar.gz`)
	s.sh(`umask 077; TZ=Asia/Tokyo deploy/image-index.sh again.tar out/*.image.tar.gz; cmp vedette-1.oci.tar again.tar`)
	checkImageIndex(s, "vedette-1.oci.tar:9.8.7", "out")
	// A directory stands in for the registry.
	publish := harness.CodeOf(t, "how-to/containers.md", "Publishing the image", "")[0]
	s.sh(s.localize(publish, "docker://registry.example.com/", "oci-archive:"))
	checkImageIndex(s, "vedette:0.4.0", "out")

	s.fails("deploy/image-index.sh bad.tar", "usage:")
	s.fails("deploy/image-index.sh bad.tar out/*.tgz", "is not an image archive")
	s.fails("deploy/image-index.sh bad.tar out/*amd64.image.tar.gz out/*amd64.image.tar.gz", "is a second image for amd64")
	s.sh("IMAGE=other deploy/package.sh ./fake arm64 out")
	s.fails("deploy/image-index.sh bad.tar out/*.image.tar.gz", "has the image other:9.8.7, not vedette:9.8.7")
	s.sh("test ! -e bad.tar")
}

// checkImageIndex compares an index, given as FILE:TAG, with the image archives in dir. It leaves each
// architecture's binary in ARCH/vedette.
func checkImageIndex(s *sandbox, reference, dir string) {
	s.t.Helper()
	var index struct {
		Manifests []struct {
			Platform struct{ OS, Architecture string }
		}
	}
	harness.Must(s.t, json.Unmarshal([]byte(s.sh("skopeo inspect --raw oci-archive:"+reference)), &index))
	harness.Equal(s.t, fmt.Sprint(index.Manifests), "[{{linux amd64}} {{linux arm64}}]")
	for _, arch := range []string{"amd64", "arm64"} {
		var manifest struct {
			Config struct{ Digest string }
			Layers []struct{ Digest string }
		}
		// The copy verifies all digests.
		text := s.sh(fmt.Sprintf("rm -rf %[1]s; skopeo --override-arch %[1]s copy -q oci-archive:%s dir:%[1]s; cat %[1]s/manifest.json", arch, reference))
		harness.Must(s.t, json.Unmarshal([]byte(text), &manifest))
		digestOf := func(command string) string { return "sha256:" + s.sh(command+" | sha256sum | cut -d ' ' -f 1") }
		extract := fmt.Sprintf("tar -xOf %s/*-%s.image.tar.gz ", dir, arch)
		harness.Equal(s.t, manifest.Config.Digest, digestOf(extract+"config.json"))
		for i, name := range []string{"root.tar", "data.tar"} {
			layer := arch + "/" + strings.TrimPrefix(manifest.Layers[i].Digest, "sha256:")
			harness.Equal(s.t, digestOf("gzip -d < "+layer), digestOf(extract+name))
			s.sh("tar -xzf " + layer + " -C " + arch)
		}
	}
}

// The packaged chart has the binary's version, and selects the image with that tag, whatever the source's default is.
func TestPackagedChartVersion(t *testing.T) {
	harness.Parallel(t)
	s := newPackagingDir(t)
	s.write("deploy/helm/vedette/values.yaml", "other:\n  tag: latest\nimage:\n  repository: vedette # a comment\n\n  tag: \"\" # another\nlast:\n  tag: latest\n")
	s.sh("IMAGE=registry.example.com:5000/vedette deploy/package.sh ./fake amd64 out; tar -xf out/vedette-9.8.7.tgz")
	harness.Equal(t, s.sh("cat vedette/values.yaml"),
		"other:\n  tag: latest\nimage:\n  repository: registry.example.com:5000/vedette # a comment\n\n  tag: \"9.8.7\" # another\nlast:\n  tag: latest")
	harness.Equal(t, s.sh("grep -i -E '^(app)?version:' vedette/Chart.yaml"), "version: 9.8.7\nappVersion: \"9.8.7\"")

	s.write("deploy/helm/vedette/values.yaml", "image: {repository: vedette, tag: latest}\n")
	s.fails("deploy/package.sh ./fake amd64 out", "image.repository and image.tag")
}

// make release keeps each file's name, and its index has a binary that runs for each architecture.
func TestLongRelease(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Need(t, "skopeo")
	harness.Need(t, "qemu-aarch64")
	harness.Need(t, "dpkg-deb")
	harness.Need(t, "rpmbuild")
	needSiteTools(t)
	harness.Parallel(t)
	s := &sandbox{t: t, dir: t.TempDir()}
	// Two builds can take longer than a script of the sandbox may.
	if out, err := exec.CommandContext(t.Context(), harness.RepoPath("deploy/release.sh"), harness.Vedette, s.dir+"/out").CombinedOutput(); err != nil {
		t.Fatalf("release.sh: %v\n%s", err, out)
	}
	version := strings.Fields(s.sh(`"$BINARY" version`))[1]
	tag, _, _ := strings.Cut(version, "+")
	want := []string{"vedette-" + tag + ".tgz: OK", "vedette-" + version + ".oci.tar: OK"}
	for _, arch := range []string{"amd64", "arm64"} {
		for _, kind := range []string{"tar.gz", "image.tar.gz", "cdx.json"} {
			want = append(want, fmt.Sprintf("vedette-%s-linux-%s.%s: OK", version, arch, kind))
		}
	}
	for _, name := range []string{"vedette_%s_amd64.deb", "vedette_%s_arm64.deb", "vedette-%s-1.x86_64.rpm", "vedette-%s-1.aarch64.rpm"} {
		want = append(want, fmt.Sprintf(name, tag)+": OK")
	}
	s.sh("cd out; sha256sum -c SHA256SUMS", want...)
	s.sh("tar -tf out/*-arm64.tar.gz", "manual/index.html")
	s.sh("dpkg-deb --contents out/*_arm64.deb", "manual/index.html")
	s.sh("rpm --dbpath $PWD/db -qlp out/*.aarch64.rpm", "manual/index.html")
	checkImageIndex(s, "out/vedette-"+version+".oci.tar:"+tag, "out")
	s.sh("qemu-x86_64 amd64/vedette version; qemu-aarch64 arm64/vedette version", "linux/amd64", "linux/arm64")
}
