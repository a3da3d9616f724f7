FROM eclipse-temurin:21-jre
RUN useradd spring
USER spring:spring
VOLUME /tmp
COPY target/shop.jar /shop.jar
ENTRYPOINT ["java", "-jar", "/shop.jar"]
