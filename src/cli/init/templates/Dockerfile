# The node's service on a platform. The context of the build is the application's folder.
# No image of Waxwing is published, so push your own to a registry that the platform can read.
FROM {{image}} AS program

# That image also has a volume and other ports, which platforms would use or refuse.
FROM scratch
COPY --from=program /waxwing /waxwing
COPY --from=program /etc/ssl/certs /etc/ssl/certs
COPY --chown=65532:65532 waxwing.app.toml /waxwing.app.toml
USER 65532:65532
WORKDIR /
ENTRYPOINT ["/waxwing"]
CMD ["start", "--platform"]
