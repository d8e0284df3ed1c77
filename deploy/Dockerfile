# Build the image in the top directory of the source, create a store, and serve it:
#
#   docker build -f deploy/Dockerfile -t graven .
#   docker volume create ledger
#   docker run --rm -v ledger:/store graven init
#   docker run -d --name graven --read-only --cap-drop ALL --security-opt no-new-privileges --stop-timeout 60 \
#     -p 7410:7410 -v ledger:/store -v /etc/graven:/etc/graven:ro graven serve --config /etc/graven/graven.toml
#
# /etc/graven must hold a copy of deploy/graven.toml, tls.crt, tls.key and token. User 65532 must
# be able to read them, and no other user may be able to read the token. Metrics are served only
# on the container's loopback address, so a scraper must share the container's network.
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
# This includes .git, from which the build records the commit for `graven version`.
COPY . .
RUN sh deploy/packaging/build /out/graven && mkdir /out/store

FROM scratch
# CA certificates for outgoing TLS connections, such as those to --oidc-issuer.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/graven /graven
COPY --from=build --chown=65532:65532 /out/store /store
USER 65532:65532
ENV GRAVEN_STORE=/store
# The volume is the only writable place, and large SQL sorts need temporary files. Those
# files have no names, so they vanish when the process ends. A subdirectory would not
# work, because it would be missing from existing volumes and from bind mounts.
ENV TMPDIR=/store
VOLUME /store
EXPOSE 7410
ENTRYPOINT ["/graven"]
# Without a command, the server has the defaults of deploy/graven.toml, and needs no such file.
CMD ["serve", "--listen", ":7410", "--debug-listen", "127.0.0.1:7411", "--tls-cert", "/etc/graven/tls.crt", "--tls-key", "/etc/graven/tls.key", "--token-file", "/etc/graven/token"]
