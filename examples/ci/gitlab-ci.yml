# .gitlab-ci.yml
test:
  image: node:24
  services:
    - name: registry.example.com/lockholm:0.3.0
      alias: lockholm
  variables:
    LOCKHOLM_DEV_OPEN: "1"
    AWS_ENDPOINT_URL: http://lockholm:4566
    AWS_ACCESS_KEY_ID: test
    AWS_SECRET_ACCESS_KEY: test
    AWS_REGION: us-east-1
  script:
    - npm ci
    - npm test
