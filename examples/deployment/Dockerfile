# Build it in a folder with the package that `npm pack` makes.
FROM node:20-slim
COPY nuthatch-0.1.0.tgz /
RUN npm install --global /nuthatch-0.1.0.tgz && mkdir /data && chown node /data
USER node
WORKDIR /data
VOLUME /data
ENV NUTHATCH_HOST=0.0.0.0
# Huge pages save CPU time.
ENV GLIBC_TUNABLES=glibc.malloc.hugetlb=1
# With --processes, the other nodes use the ports that follow these two.
EXPOSE 6379 16379
# In brackets: otherwise a shell receives SIGTERM instead of the node.
CMD ["nuthatch", "start"]
