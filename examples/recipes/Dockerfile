# The container image of the recipe site. Its build context is the root of the repository: see docs/operations/installing.md.

FROM rust:1.95-bookworm AS build
WORKDIR /source
COPY . .
ENV CARGO_PROFILE_RELEASE_DEBUG=false
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/source/target \
    cargo build --locked --release --features recipes --bin recipes \
    && cp target/release/recipes /usr/local/bin/

FROM debian:bookworm-slim
# Mail, login providers and ACME need the certificates. Versions are not pinned, because Debian removes old ones.
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates curl \
    && rm -rf /var/lib/apt/lists/* \
    && install --directory --owner 10001 --group 10001 --mode 700 /data
COPY --from=build /usr/local/bin/recipes /usr/local/bin/

USER 10001:10001
# The storage is /data/recipes.bonsaidb.
WORKDIR /data
VOLUME /data
ENV BONSAIDB_HTTP=0.0.0.0:5645 BONSAIDB_METRICS=127.0.0.1:9100
EXPOSE 5645
HEALTHCHECK --interval=5s --timeout=3s --start-period=1m \
    CMD ["curl", "--fail-with-body", "--silent", "--noproxy", "*", "http://127.0.0.1:9100/readyz"]
ENTRYPOINT ["recipes"]
CMD ["serve"]
