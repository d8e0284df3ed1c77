# The .deb and the .rpm. deploy/packaging/dist sets the variables and fills STAGE.
# No store directory belongs to the package, so removing it cannot delete data.
name: graven
arch: ${ARCH}
version: ${VERSION}
release: "1"
section: database
priority: optional
maintainer: ${MAINTAINER}
license: Apache-2.0
description: |
  Tamper-evident database
  Graven records every transaction in a signed, append-only ledger, and gives
  proofs that clients can verify without trusting the server. This package
  contains the graven command and systemd units, which are not enabled.

contents:
  - { src: "${STAGE}/bin/graven", dst: /usr/bin/graven, expand: true }
  - { src: "${STAGE}/units/*.service", dst: /usr/lib/systemd/system/, expand: true }
  - { src: "${STAGE}/share/man/man1/*.gz", dst: /usr/share/man/man1/, expand: true }
  - { src: "${STAGE}/share/bash-completion/completions/graven", dst: /usr/share/bash-completion/completions/graven, expand: true }
  - { src: "${STAGE}/share/fish/vendor_completions.d/graven.fish", dst: /usr/share/fish/vendor_completions.d/graven.fish, expand: true }
  - { src: "${STAGE}/share/zsh/site-functions/_graven", dst: /usr/share/zsh/vendor-completions/_graven, expand: true, packager: deb }
  - { src: "${STAGE}/share/zsh/site-functions/_graven", dst: /usr/share/zsh/site-functions/_graven, expand: true, packager: rpm }
  - { src: "${STAGE}/doc", dst: /usr/share/doc/graven, type: tree, expand: true }
  - { src: deploy/packaging/nfpm/copyright, dst: /usr/share/doc/graven/copyright, file_info: { mode: 0644 }, packager: deb }
  - { src: "${STAGE}/changelog*.gz", dst: /usr/share/doc/graven/, expand: true, packager: deb }
  - { src: deploy/packaging/nfpm/lintian-overrides, dst: /usr/share/lintian/overrides/graven, file_info: { mode: 0644 }, packager: deb }
  - { src: "${STAGE}/LICENSE", dst: /usr/share/licenses/graven/LICENSE, type: license, expand: true, packager: rpm }
  - { dst: /usr/share/licenses/graven, type: dir, packager: rpm }
  - { dst: /etc/graven, type: dir }
  - { src: "${STAGE}/doc/deploy/graven.toml", dst: /etc/graven/graven.toml, type: "config|noreplace", expand: true }

scripts:
  preinstall: deploy/packaging/nfpm/preinstall
  postinstall: deploy/packaging/nfpm/postinstall
  preremove: deploy/packaging/nfpm/preremove
  postremove: deploy/packaging/nfpm/postremove

rpm:
  # The default is the name of the build machine, which is not reproducible.
  buildhost: localhost

# postinstall needs groupadd and useradd.
overrides:
  deb:
    depends: [passwd]
    suggests: [bash-completion]
  rpm:
    depends: [/usr/sbin/useradd]
