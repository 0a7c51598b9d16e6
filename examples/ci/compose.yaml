# docker compose up --wait
services:
  lockholm:
    build:
      # The clone of Lockholm. Or name your own image: image: registry.example.com/lockholm:0.3.0
      context: ../..
      dockerfile: Containerfile
    environment:
      LOCKHOLM_DEV_OPEN: "1"
      LOCKHOLM_INIT: /init.yaml
    volumes:
      - ./init.yaml:/init.yaml:ro
    ports:
      - "127.0.0.1:4566:4566"
