"""What `import` and `restore --prefix` do: compare keys with the cluster, and write them."""
