# What things cost a month (730 hours), for the line "Cost" of reviews and for limits on it. Write your own
# prices instead of null; what has none is named in a review, and never counts as free.
#
# Where to read them: your bill, or the price list of your provider.
#   AWS            https://aws.amazon.com/pricing/
#   Azure          https://azure.microsoft.com/pricing/
#   Google Cloud   https://cloud.google.com/pricing/list
# The price of a core and of a GiB of memory: that of a node, shared out among what it has.
settings:
  prices:
    currency: USD
    as_of: ""             # the day of the prices: "2026-12-01"
    cpu_core: null        # one core that a pod requests
    memory_gib: null      # one GiB of memory that a pod requests
    load_balancer: null   # one Service of type LoadBalancer
    storage_gib:          # one GiB, by storage class or type of volume
      "*": null           # all others
    resources: {}         # resources of stacks by type and size, such as
                          #   "AWS::EC2::Instance": {t3.small: 15.18}
