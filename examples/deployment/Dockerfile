# Build this image in a directory that contains the package file from `npm pack`.
FROM node:24-slim
COPY nuthatch-0.2.0.tgz /
RUN npm install --global /nuthatch-0.2.0.tgz && npm cache clean --force && mkdir /data && chown node /data
# This is the user "node". Kubernetes needs the number to verify that the user is not root.
USER 1000:1000
WORKDIR /data
VOLUME /data
ENV NUTHATCH_HOST=0.0.0.0
# Huge pages save CPU time.
ENV GLIBC_TUNABLES=glibc.malloc.hugetlb=1
# With --processes, the other nodes use the ports that follow these two.
EXPOSE 6379 16379
# Without the brackets, a shell would receive SIGTERM instead of the node.
CMD ["nuthatch", "start"]
