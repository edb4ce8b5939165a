FROM scratch
COPY electors /
USER 65532:65532
ENTRYPOINT ["/electors"]
