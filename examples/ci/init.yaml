# The resources that each test starts with. See docs/integrations/declarative-resources.md for the format.
keys:
  - id: 8f6c1b52-4c0e-4b8e-9d5c-0a4f3a2b1c00
    aliases: [alias/orders]
buckets:
  - name: orders
    encryption: {key: alias/orders}
    objects: [{key: terms.txt, text: No refunds.}]
