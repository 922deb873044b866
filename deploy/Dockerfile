# The image contains the binary, symlinks with Redis's binary names, the entry point vedette-dev, CA
# certificates and an empty data directory, all prepared by image-context.sh. As in the official Redis
# image, protected mode is off unless a configuration file enables it: control access by choosing where
# to publish the ports.
FROM scratch
COPY root /
COPY --chown=65532:65532 volume /
ENV PATH=/usr/local/bin:/bin VEDETTE_PROTECTED_MODE=no
USER 65532:65532
WORKDIR /data
VOLUME /data
EXPOSE 6379 26379
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=2s --timeout=3s --start-period=5s --retries=3 CMD ["/vedette", "ping", "--here"]
ENTRYPOINT ["/vedette"]
CMD ["server", "--protected-mode", "no", "--dir", "/data"]
