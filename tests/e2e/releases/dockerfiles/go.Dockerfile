FROM --platform=$BUILDPLATFORM golang:1.23 AS compile
ARG TARGETARCH
COPY . /src
RUN cd /src && CGO_ENABLED=0 GOARCH=$TARGETARCH go build -o /server

FROM gcr.io/distroless/static-debian12:nonroot
COPY --from=compile /server /server
EXPOSE 8080/tcp
ENTRYPOINT ["/server"]
